"""A running RabbitMQ as the source of a migration."""
