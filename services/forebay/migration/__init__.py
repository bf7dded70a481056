"""Converts the configuration of the systems that Forebay replaces, and moves the messages of brokers into a Store."""
