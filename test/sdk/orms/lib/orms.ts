import { openDrizzle } from './drizzle.ts';
import { openKnex } from './knex.ts';
import { openKysely } from './kysely.ts';
import { openPrisma } from './prisma.ts';
import { openPrisma8 } from './prisma-8.ts';
import { openTypeOrm } from './typeorm.ts';

export const ORMS = Object.entries({
  Prisma: openPrisma,
  Drizzle: openDrizzle,
  Kysely: openKysely,
  Knex: openKnex,
  TypeORM: openTypeOrm,
});

export const POSTGRES_ORMS = [...ORMS, ...Object.entries({ Prisma8: openPrisma8 })];
