import pytest

from mesh.config import Inboxes, Worker, load
from mesh.errors import ConfigError

WORKER = Worker(
    "0123456789abcdef", "box", 2, "/var/lib/mesh", (8081, 8082), (7400, 7403), {"http": ":8080"},
    "token", Inboxes(5, (6, 8), (7, 9)), {"http": 3, "own": 4},
)  # fmt: skip


def test_a_worker_stays_the_same_in_the_environment_of_its_process() -> None:
    assert Worker.parse(WORKER.dump()) == WORKER


@pytest.mark.parametrize(("text", "workers"), [("1", 1), ("64", 64), ("auto", 0)])
def test_the_number_of_workers_is_a_number_or_one_for_each_core(text: str, workers: int) -> None:
    assert load(None, [f"node.workers={text}"], {})[0].node.workers == workers


@pytest.mark.parametrize("text", ["0", "65", "2.5", "many", "true", ""])
def test_any_other_number_of_workers_is_refused(text: str) -> None:
    with pytest.raises(ConfigError, match=r'node\.workers is .*, expected a number from 1 to 64, or "auto"'):
        load(None, [f"node.workers={text}"], {})
