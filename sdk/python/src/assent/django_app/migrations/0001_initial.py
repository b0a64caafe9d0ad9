"""Uses the SDK's statements, because a model cannot state a collation for MySQL alone."""

from typing import Any

from django.db import migrations, models

from ... import barrier_schema
from ..._table import DIALECTS
from .. import TABLE


def create_table(apps: Any, editor: Any) -> None:
    if editor.connection.vendor in DIALECTS:
        for statement in barrier_schema(editor.connection.vendor, TABLE):
            editor.execute(statement)
    else:
        # The barrier does not run there, but the project's other tests must.
        editor.create_model(apps.get_model("assent", "BarrierRow"))


def drop_table(apps: Any, editor: Any) -> None:
    editor.delete_model(apps.get_model("assent", "BarrierRow"))


MODEL = migrations.CreateModel(
    "BarrierRow",
    [
        ("id", models.BigAutoField(primary_key=True, serialize=False)),
        ("trans_type", models.CharField(max_length=45)),
        ("gid", models.CharField(max_length=128)),
        ("branch_id", models.CharField(max_length=128)),
        ("op", models.CharField(max_length=45)),
        ("barrier_id", models.CharField(max_length=45)),
        ("reason", models.CharField(max_length=45)),
        ("create_time", models.DateTimeField(null=True)),
        ("update_time", models.DateTimeField(null=True)),
        ("result", models.TextField(null=True)),
    ],
    {
        "db_table": TABLE,
        "default_permissions": (),
        "unique_together": {("gid", "branch_id", "op", "barrier_id")},
    },
)


class Migration(migrations.Migration):
    initial = True
    operations = (
        migrations.SeparateDatabaseAndState(state_operations=[MODEL]),
        migrations.RunPython(create_table, drop_table, atomic=False),
    )
