from forebay.common.grpc.channel import ChannelSettings


def test_tls_server_name_is_overridden_only_when_specified():
    name = "grpc.ssl_target_name_override"
    assert name not in dict(ChannelSettings().options())
    assert dict(ChannelSettings(server_name="hub.example").options())[name] == "hub.example"


def test_maximum_reconnect_backoff_is_passed_to_grpc():
    assert dict(ChannelSettings(max_backoff=1.5).options())["grpc.max_reconnect_backoff_ms"] == 1500


def test_keepalive_interval_is_raised_to_the_minimum_that_servers_allow():
    assert dict(ChannelSettings(keepalive=1.0).options())["grpc.keepalive_time_ms"] == 20_000
