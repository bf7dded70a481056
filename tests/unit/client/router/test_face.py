import forebay.client.router as face


def test_what_users_see_is_this():
    for name in face.__all__:
        assert getattr(face, name) is not None
    assert set(face.__all__) == {
        *(
            "Process",
            "ProcessSettings",
            "RouterClient",
            "Thread",
            "BlockingThread",
            "Message",
            "Marker",
            "Flag",
            "FieldValue",
        ),
        *("QueueLimits", "FlowSettings", "OutboxSettings", "Severity"),
        *("Event", "Dropped", "OutcomeUnknown", "Crashed"),
        *("MAX_MESSAGE_BYTES", "MessageTooLargeError", "OutcomeUnknownError"),
        *(
            "ThreadError",
            "RegistrationError",
            "ThreadEndedError",
            "DroppedError",
            "NoReplyError",
            "OverflowingError",
            "SendBufferFullError",
        ),
        *("BadNameError", "FieldTypeError"),
        *("AddressError", "CertificateError", "ServiceError", "UnavailableError"),
    }
