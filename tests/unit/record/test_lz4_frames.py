"""The short way for a small lz4 batch accepts nothing that the library's decoder of frames refuses."""

import cramjam

from raftkafka.model.errors import CorruptionError
from raftkafka.record import codecs, lz4_frames


def frame_of_one_block(block, bits=0):
    return lz4_frames.HEADER + (len(block) | bits).to_bytes(4, "little") + block + bytes(4)


def test_a_frame_of_one_lz4_block_has_the_outcome_that_the_decoder_of_frames_gives(monkeypatch):
    def outcome(frame, room_bytes):
        room = memoryview(bytearray(room_bytes))
        try:
            return bytes(room[: codecs.stream_into("lz4", frame, room)])
        except (CorruptionError, codecs.UnfoldsTooFarError) as error:
            return type(error)

    plain = b"".join(b"order %d;" % (each % 7) for each in range(20))
    block = bytes(cramjam.lz4.compress_block(plain, store_size=False))
    sound = [frame_of_one_block(block), frame_of_one_block(plain, 1 << 31)]
    frames = [
        *sound,
        frame_of_one_block(bytes(cramjam.lz4.compress_block(plain, store_size=True))),
        frame_of_one_block(bytes(cramjam.lz4.compress_block(b"a" * 70_000, store_size=False))),
        *[sound[0][:at] + bytes([sound[0][at] ^ 1 << at % 8]) + sound[0][at + 1 :] for at in range(len(sound[0]))],
    ]
    cases = [(frame, room_bytes) for frame in frames for room_bytes in (len(plain) - 1, len(plain), 80_000)]
    assert [lz4_frames.only_block_into(each, memoryview(bytearray(1_000)), cramjam) for each in sound] == [
        len(plain)
    ] * 2
    outcomes = [outcome(*each) for each in cases]
    monkeypatch.setattr(lz4_frames, "only_block_into", lambda *_: 0)
    assert outcomes == [outcome(*each) for each in cases]
