def ordinary_size(
    batch: memoryview,
    room: memoryview,
    unfolded: int,
    message_max_bytes: int,
    now_ms: int,
    before_max_ms: int,
    after_max_ms: int,
    needs_keys: bool,
    /,
) -> int: ...
