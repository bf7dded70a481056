"""A message broker for Kubernetes that takes gRPC, AMQP and MQTT messages to workers and Delta Lake tables."""
