"""The rows of the store benchmark that send what applications send: unique headers, many clients and many queues."""
