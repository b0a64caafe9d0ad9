-- A repeatable migration has no version that could collide with the application's.
CREATE SCHEMA IF NOT EXISTS dtm_barrier;

CREATE TABLE IF NOT EXISTS dtm_barrier.barrier (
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
  CONSTRAINT uniq_barrier UNIQUE (gid, branch_id, op, barrier_id)
);

-- dtm's table lacks it.
ALTER TABLE dtm_barrier.barrier ADD COLUMN IF NOT EXISTS result TEXT;
