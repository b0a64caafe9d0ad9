// A NestJS application that serves a branch and runs a typed workflow.
//
// Run: npm install && npm install PATH/assent-VERSION.tgz && npx tsc && node dist/main.js
//      curl -X PUT 127.0.0.1:3000/bookings/7 -H 'content-type: application/json' -d '{"seat":"12A"}'

import 'reflect-metadata';
import {
  BadRequestException,
  type BeforeApplicationShutdown,
  Body,
  ConflictException,
  Controller,
  Injectable,
  Module,
  Param,
  Put,
} from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import {
  branchHandler,
  createClient,
  createRouter,
  createWorkflow,
  FailureError,
  WorkflowFailedError,
} from 'assent/client';
import { z } from 'zod';

const PORT = Number(process.env['PORT'] ?? 3000);
const INTERNAL = `http://127.0.0.1:${PORT}/internal`;
const endpoints = [process.env['ASSENT_URL'] ?? 'http://127.0.0.1:36789'];

const Booking = z.object({ seat: z.string() });

const booking = createWorkflow({
  name: 'booking',
  input: Booking,
  async run(flow, payload) {
    // The workflow is suspended here, and any worker of the queue resumes it.
    await flow.sleep('fraud-check', '1s');
    return flow.call('take', {
      url: `${INTERNAL}/take`,
      payload,
      result: Booking,
      compensate: false,
    });
  },
});

@Injectable()
class SeatService {
  /** The gid that holds each seat, which makes `take` idempotent. With a database, use a barrier. */
  readonly #holders = new Map<string, string>();

  readonly take = branchHandler(Booking, ({ gid }, { seat }) => {
    if ((this.#holders.get(seat) ?? gid) !== gid) throw new FailureError(`${seat} is taken`);
    this.#holders.set(seat, gid);
    return { seat };
  });
}

@Injectable()
class WorkflowService implements BeforeApplicationShutdown {
  readonly worker = createClient({ endpoints }).worker({
    queue: 'bookings',
    workflows: [booking],
  });

  beforeApplicationShutdown(): Promise<void> {
    return this.worker.close();
  }
}

@Controller('bookings')
class BookingController {
  constructor(private readonly workflows: WorkflowService) {}

  @Put(':id')
  async book(@Param('id') id: string, @Body() body: unknown) {
    const { data, error } = Booking.safeParse(body);
    if (error) throw new BadRequestException(error.issues);
    const handle = await this.workflows.worker.start(booking, data, { gid: `booking-${id}` });
    return handle.result().catch((failure: unknown) => {
      throw failure instanceof WorkflowFailedError && failure.outcome === 'none'
        ? new ConflictException(failure.reason)
        : failure;
    });
  }
}

@Module({ controllers: [BookingController], providers: [SeatService, WorkflowService] })
class AppModule {}

const app = await NestFactory.create(AppModule, { logger: ['error'] });
const routes = { '/take': app.get(SeatService).take };
// It listens on loopback only. docs/tutorial.md shows how to verify signatures.
app.use('/internal', createRouter(routes, { signature: false }).express);
await app.enableShutdownHooks().listen(PORT, '127.0.0.1');
console.log(`ready at http://127.0.0.1:${PORT}`);
