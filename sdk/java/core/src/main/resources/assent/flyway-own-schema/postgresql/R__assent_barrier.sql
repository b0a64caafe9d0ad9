-- A repeatable migration has no version that could collide with the application's.
-- The table is in the application's own schema. Set assent.barrier.table=assent_barrier.
CREATE TABLE IF NOT EXISTS assent_barrier (
  id BIGSERIAL PRIMARY KEY,
  trans_type VARCHAR(45) NOT NULL DEFAULT '',
  gid VARCHAR(128) NOT NULL DEFAULT '',
  branch_id VARCHAR(128) NOT NULL DEFAULT '',
  op VARCHAR(45) NOT NULL DEFAULT '',
  barrier_id VARCHAR(45) NOT NULL DEFAULT '',
  reason VARCHAR(45) NOT NULL DEFAULT '',
  create_time TIMESTAMPTZ DEFAULT now(),
  update_time TIMESTAMPTZ DEFAULT now(),
  result TEXT,
  UNIQUE (gid, branch_id, op, barrier_id)
);
