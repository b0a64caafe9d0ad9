from django.db import models

from . import TABLE


class BarrierRow(models.Model):
    """Lets Django empty the table between tests, and dump it together with the data."""

    id = models.BigAutoField(primary_key=True, serialize=False)
    trans_type = models.CharField(max_length=45)
    gid = models.CharField(max_length=128)
    branch_id = models.CharField(max_length=128)
    op = models.CharField(max_length=45)
    barrier_id = models.CharField(max_length=45)
    reason = models.CharField(max_length=45)
    create_time = models.DateTimeField(null=True)
    update_time = models.DateTimeField(null=True)
    result = models.TextField(null=True)

    class Meta:
        db_table = TABLE
        default_permissions = ()
        # For a test database that is made from the models, without migrations.
        unique_together = (("gid", "branch_id", "op", "barrier_id"),)
