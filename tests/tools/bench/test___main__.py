import re
import subprocess
import sys
from pathlib import Path


def test_each_command_is_listed_with_its_question_and_the_manual_names_no_other():
    listing = subprocess.run([sys.executable, "tools/bench"], capture_output=True, text=True, check=True).stdout
    questions = dict(re.findall(r"^  (\w+) +(.*(?:\n   .*)*)", listing.partition("Commands:")[2], re.MULTILINE))
    assert [name for name, question in questions.items() if not question.endswith("?")] == []
    assert {*re.findall(r"tools/bench ([a-z]+)", Path("docs/performance.md").read_text())} - {*questions} == set()
    assert {"fanout", "ingest"} <= {*questions}
