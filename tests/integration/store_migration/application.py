"""An application with delayed jobs, nested calls and broadcasts.

A job calls the service `prices`, which calls `taxes`, and then announces itself to all instances. A delayed job waits
in a queue that is declared for its delay and expires soon after it, as in Symfony Messenger.
"""

import threading
from collections.abc import Callable
from concurrent.futures import Future
from typing import Self

import pika

PERSISTENT = pika.BasicProperties(delivery_mode=2)
EXPIRY_MARGIN_MS = 120_000
TIMEOUT = 120


class Application:
    """One instance, whose connection has a thread of its own."""

    def __init__(self, url: str, name: str) -> None:
        self.submitted: set[str] = set()
        self.done: set[str] = set()
        self.announced: set[str] = set()
        """The jobs whose broadcasts it has received."""
        self._name = name
        self._calls: dict[str, Callable[[], None]] = {}
        """What to do with each outstanding reply."""
        self._connection = pika.BlockingConnection(pika.URLParameters(url))
        self._channel = self._connection.channel()
        self._is_running = True
        self._thread = threading.Thread(target=self._run)

    def __enter__(self) -> Self:
        channel = self._channel
        channel.confirm_delivery()
        channel.basic_qos(prefetch_count=5)
        channel.exchange_declare("delays", "direct", durable=True)
        channel.exchange_declare("work", "topic", durable=True)
        channel.exchange_declare("events", "fanout", durable=True)
        for queue in ("jobs", "prices", "taxes"):
            channel.queue_declare(queue, durable=True)
        channel.queue_bind("jobs", "work", "job.*")
        channel.queue_declare(f"replies.{self._name}", exclusive=True)
        channel.queue_declare(f"cache.{self._name}", durable=True, auto_delete=True)
        channel.queue_bind(f"cache.{self._name}", "events")
        channel.basic_consume(f"replies.{self._name}", self._on_reply, auto_ack=True)
        channel.basic_consume(f"cache.{self._name}", lambda *each: self.announced.add(each[3].decode()), auto_ack=True)
        channel.basic_consume("prices", self._on_price)
        channel.basic_consume("taxes", lambda _, *request: self._answer(*request))
        self._worker = channel.basic_consume("jobs", self._on_job)
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._is_running = False
        self._thread.join()

    def submit(self, count: int, delay_ms: int = 0) -> None:
        """Publish jobs with confirms."""

        def publish() -> None:
            exchange, key = "work", "job.mail"
            if delay_ms:
                exchange, key = "delays", f"job.{delay_ms}"
                # The job reaches its queue only if it keeps its routing key.
                arguments = {"x-message-ttl": delay_ms, "x-expires": delay_ms + EXPIRY_MARGIN_MS}
                arguments["x-dead-letter-exchange"] = "work"
                self._channel.queue_declare(f"delay.{delay_ms}", durable=True, arguments=arguments)
                self._channel.queue_bind(f"delay.{delay_ms}", exchange, key)
            for _ in range(count):
                job = f"{self._name}-{len(self.submitted)}"
                self._channel.basic_publish(exchange, key, job, PERSISTENT, mandatory=True)
                self.submitted.add(job)

        self._in_thread(publish)

    def stop_working(self) -> None:
        """Take no more jobs, so that a backlog builds up."""
        self._in_thread(lambda: self._channel.basic_cancel(self._worker))

    def stop(self) -> None:
        """Finish the calls in progress, and disconnect."""
        while self._in_thread(lambda: bool(self._calls)):
            pass
        self.__exit__()

    def _in_thread(self, function: Callable[[], object]) -> object:
        result = Future()
        self._connection.add_callback_threadsafe(lambda: result.set_result(function()))
        return result.result(TIMEOUT)

    def _run(self) -> None:
        with self._connection:
            while self._is_running:
                self._connection.process_data_events(0.05)

    def _call(self, service: str, job: bytes, then: Callable[[], None]) -> None:
        call = f"{service}:{job.decode()}"
        self._calls[call] = then
        properties = pika.BasicProperties(reply_to=f"replies.{self._name}", correlation_id=call)
        self._channel.basic_publish("", service, job, properties, mandatory=True)

    def _on_reply(self, _channel, _method, properties, _body) -> None:
        self._calls.pop(properties.correlation_id)()

    def _answer(self, method, request, body: bytes) -> None:
        properties = pika.BasicProperties(correlation_id=request.correlation_id)
        self._channel.basic_publish("", request.reply_to, body, properties, mandatory=True)
        self._channel.basic_ack(method.delivery_tag)

    def _on_price(self, _channel, method, request, body: bytes) -> None:
        self._call("taxes", body, lambda: self._answer(method, request, body))

    def _on_job(self, channel, method, _properties, body: bytes) -> None:
        def finish() -> None:
            channel.basic_publish("events", "", body)
            channel.basic_ack(method.delivery_tag)
            self.done.add(body.decode())

        self._call("prices", body, finish)
