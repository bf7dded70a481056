"""The clients that belong to no single service."""

ROWS = []
EXEMPT = {
    "a part of other clients": (
        "request_writer.RequestWriter",
        "service_client.ServiceClient",
        "sync.background.SyncClient",
    ),
    "it carries no messages": (
        "backup.BackupClient",
        "config.ConfigClient",
        "lifecycle.LifecycleClient",
        "shovel.ShovelClient",
    ),
}
