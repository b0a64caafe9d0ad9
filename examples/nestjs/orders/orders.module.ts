// The order service of docs/tutorial.md as a NestJS module. It goes into src/ of a new project, beside
// the tutorial's model.ts, database.ts, services.ts and workflow.ts, whose imports lose their `.ts`.

import {
  type BeforeApplicationShutdown,
  type INestApplication,
  Injectable,
  Module,
} from '@nestjs/common';
import {
  AssentClient,
  createClient,
  createRouter,
  type RouterOptions,
  type Worker,
} from 'assent/client';
import { Pool } from 'pg';
import { services } from './services';
import { order } from './workflow';

const endpoints = [process.env['ASSENT_URL'] ?? 'http://127.0.0.1:36789'];
const connectionString = process.env['DATABASE_URL'];

// excerpt: module
@Injectable()
export class Orders implements BeforeApplicationShutdown {
  readonly worker: Worker;

  constructor(client: AssentClient) {
    this.worker = client.worker({ queue: 'orders', workflows: [order] });
  }

  beforeApplicationShutdown(): Promise<void> {
    return this.worker.close();
  }
}

@Module({
  providers: [
    Orders,
    { provide: AssentClient, useFactory: () => createClient({ endpoints }) },
    { provide: Pool, useFactory: () => new Pool({ connectionString }) },
  ],
})
export class OrdersModule {}

/** Call it before `app.listen()`. */
export function mountRoutes(app: INestApplication, options: RouterOptions): void {
  app.use('/internal', createRouter(services(app.get(Pool)), options).express);
}
// excerpt end
