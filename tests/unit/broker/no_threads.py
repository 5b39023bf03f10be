"""An executor for tests on the virtual loop, which does not wait for threads."""

from concurrent.futures import Future, ThreadPoolExecutor


class AtOnce(ThreadPoolExecutor):
    def submit(self, function, /, *given):
        done = Future()
        done.set_result(function(*given))
        return done
