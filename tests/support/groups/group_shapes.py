"""Random consumer groups for the tests of the coordinator's assignors, and measures of an assignment."""

import random

from raftkafka.coordinators.rules.groups.consumer.assignors import Candidate, assign

LETTERS = "abcAB-01é\uff21😀"  # Java and Python order the last two differently


def topic_id(number):
    return (number + 2).to_bytes(16, "big")


def flat(target):
    return {(topic, index) for topic, indexes in target.items() for index in indexes}


def moved(members, targets):
    """The number of partitions that members lose."""
    return sum(len(flat(member.target) - flat(target)) for member, target in zip(members, targets, strict=True))


def squares(targets):
    """The lower, the better the balance."""
    return sum(len(flat(target)) ** 2 for target in targets)


def random_group(seed, *, subscriptions, assignor="uniform"):
    """Members and partition counts. The group was assigned once; then members, subscriptions and topics changed."""
    rng = random.Random(seed)
    counts = {topic_id(n): rng.choice([1, 2, 3, 6, 6, rng.randint(1, 40)]) for n in range(rng.randint(1, 8))}
    choices = [tuple(rng.sample(list(counts), rng.randint(1, len(counts)))) for _ in range(subscriptions)]

    def member(number):
        name, instance = ["".join(rng.choices(LETTERS, k=2)) + str(number) for _ in range(2)]
        return Candidate(name, rng.choice([None, None, instance]), rng.choice(choices), {})

    members = [member(number) for number in range(rng.randint(1, 12))]
    if rng.random() < 0.8:
        members = [
            each._replace(target=target, topics=rng.choice([each.topics] * 9 + [rng.choice(choices)]))
            for each, target in zip(members, assign(assignor, members, counts), strict=True)
        ]
        members = rng.sample(members, max(1, len(members) - rng.choice([0, 0, 1, 3])))
        members += [member(100 + number) for number in range(rng.choice([0, 1, 1, 4]))]
        counts = {topic: count + rng.choice([0, 0, 0, 5]) for topic, count in counts.items()}
    return members, counts
