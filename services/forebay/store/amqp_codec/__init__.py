"""The wire format of AMQP 0-9-1, whose properties gRPC messages can carry too. No I/O."""
