"""The store service: durable message queues backed by a shared message store."""
