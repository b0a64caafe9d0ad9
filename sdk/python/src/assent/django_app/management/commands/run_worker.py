from argparse import ArgumentParser
from typing import Any

from django.core.management.base import BaseCommand, CommandError
from django.utils.module_loading import import_string

from .... import AssentError
from ....workflows import Worker


class Command(BaseCommand):
    help = "Runs the workflows of a Worker until SIGTERM or Ctrl-C."

    def add_arguments(self, parser: ArgumentParser) -> None:
        parser.add_argument("worker", help="Its dotted path, such as shop.workflows.worker.")
        parser.add_argument(
            "--check-replay",
            action="store_true",
            help="Only check that this code fits the running workflows, as before a deploy.",
        )

    def handle(self, *_: object, **options: Any) -> str:
        try:
            worker = import_string(options["worker"])
            if not isinstance(worker, Worker):
                raise CommandError(f"{options['worker']} is no assent.workflows.Worker")
            if options["check_replay"]:
                return f"This code fits all {worker.check_replay()} running workflows."
        except (AssentError, ImportError) as error:
            raise CommandError(error) from error
        self.stdout.write(f"Polling the queue {worker.queue}.")
        self.stdout.flush()
        worker.run()
        return "The worker has stopped."
