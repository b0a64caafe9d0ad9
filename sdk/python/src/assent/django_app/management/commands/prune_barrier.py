from argparse import ArgumentParser
from datetime import timedelta
from typing import Any

from django.core.management.base import BaseCommand, CommandError
from django.db import DEFAULT_DB_ALIAS

from .... import AssentError, Client
from ....django import Barrier
from ... import TABLE


class Command(BaseCommand):
    help = "Deletes the barrier's old rows, except those of gids that the cluster still needs."

    def add_arguments(self, parser: ArgumentParser) -> None:
        parser.add_argument("--endpoints", required=True, help="The nodes' URLs, with commas.")
        parser.add_argument("--cluster-id", required=True)
        parser.add_argument("--token-file")
        parser.add_argument("--older-than-days", type=int, default=90)
        parser.add_argument("--database", default=DEFAULT_DB_ALIAS)
        parser.add_argument("--table", default=TABLE)

    def handle(self, *_: object, **options: Any) -> str:
        try:
            with Client(options["endpoints"], token_file=options["token_file"]) as client:
                result = client.prune_barrier(
                    Barrier(options["database"], table=options["table"]),
                    cluster_id=options["cluster_id"],
                    older_than=timedelta(days=options["older_than_days"]),
                )
        except (AssentError, OSError, ValueError) as error:
            raise CommandError(error) from error
        return f"Deleted {result.deleted_rows} rows, and kept those of {result.kept_gids} old gids."
