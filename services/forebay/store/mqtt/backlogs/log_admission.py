"""Applies the limits of MQTT backlogs and retained messages to the publishers of every protocol."""

from collections.abc import Callable

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.broker.mqtt_log import MQTT_LOG
from forebay.store.mqtt.backlogs.backlog_space import BacklogSpace
from forebay.store.mqtt.wire.errors import MqttError
from forebay.store.queueing.publishing.admission import Admission
from forebay.store.queueing.publishing.batch_routing import Admitted
from forebay.store.queueing.publishing.incoming_batch import IncomingBatch


class LogAdmission:
    """An `AdmissionRule` that decides which published messages are stored for MQTT subscribers.

    The callback `check_retained` is given a retained message and its size, and must raise `MqttError` to refuse it.
    """

    def __init__(self, space: BacklogSpace, check_retained: Callable[[pb.Message, int], None]) -> None:
        self.active = False
        self._space = space
        self._check_retained = check_retained

    def review(self, incoming: IncomingBatch, admitted: Admitted) -> None:
        """Apply the MQTT limits on undelivered and retained messages to a batch before it is stored.

        `admitted` says which messages each destination queue accepts. This updates the entries of the MQTT
        message log and of shared subscriptions.
        """
        for queue, admission in admitted:
            if queue.spec.name == MQTT_LOG:
                self._space.review(incoming, admission)
                self._review_retained(incoming, admission)
            elif self._space.full:
                self._space.review_group(incoming, queue, admission)

    def _review_retained(self, incoming: IncomingBatch, admission: Admission) -> None:
        read = incoming.messages.read
        retained = (at for at in admission.kept if read[at].retain)
        if refused := {at: why for at in retained if (why := self._retain_refusal(incoming.contents[at]))}:
            admission.refuse(refused)

    def _retain_refusal(self, content: bytes) -> str:
        message = pb.Message.FromString(content)
        try:
            if message.body:
                self._check_retained(message, len(content))
        except MqttError as error:
            return str(error)
        return ""
