"""Changes that make settings files of Kafka usable, for `rk lint --fix`. Pure: texts in, texts out."""

from raftkafka.operations.repair.cluster import Known, Question, Repair, repair
from raftkafka.operations.repair.draft import Change, Draft

__all__ = ["Change", "Draft", "Known", "Question", "Repair", "repair"]
