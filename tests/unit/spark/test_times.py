from forebay_spark.compaction.tokens import append_times


def test_the_first_parts_of_ids_are_times() -> None:
    assert append_times([b"1700000000000-0", b"1700000000000-17", b"5-18446744073709551615"]).tolist() == [
        1700000000000,
        1700000000000,
        5,
    ]


def test_no_ids_have_no_times() -> None:
    assert append_times([]).tolist() == []
