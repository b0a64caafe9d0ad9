// Declares a schedule that starts a typed workflow.

import type { Context } from '../context.ts';
import { checkFields } from '../core/arguments.ts';
import { declareSchedule, SCHEDULE_OPTIONS, type ScheduleOptions } from '../schedules/declare.ts';
import type { ScheduleHandle } from '../schedules/handle.ts';
import { checkWorkflow, type Workflow } from './definition.ts';
import { checkInput } from './start.ts';
import {
  checkDestination,
  DESTINATION_OPTIONS,
  type Destination,
  type RemoteStartOptions,
  rootStartRequest,
  START_OPTIONS,
  type WorkflowStartOptions,
} from './start-request.ts';
import { sentJson } from './wire.ts';
import { isServerless } from './worker/serverless.ts';

export interface WorkflowScheduleOptions
  extends ScheduleOptions,
    Omit<WorkflowStartOptions, 'gid'> {}

export interface RemoteScheduleOptions extends ScheduleOptions, Omit<RemoteStartOptions, 'gid'> {}

const ALL = { ...SCHEDULE_OPTIONS, ...START_OPTIONS, ...DESTINATION_OPTIONS } as const;
const OPTIONS = Object.fromEntries(Object.entries(ALL).filter(([option]) => option !== 'gid'));

export async function scheduleWorkflow(
  context: Context,
  workflow: Workflow,
  input: unknown,
  options: WorkflowScheduleOptions & Destination,
): Promise<ScheduleHandle> {
  checkFields(options, 'the options of a schedule', OPTIONS);
  checkWorkflow(workflow);
  checkDestination(options);
  const json = sentJson(input, 'the input');
  await checkInput(workflow, json);
  const serverless = isServerless(options.serverless);
  const request = rootStartRequest(workflow, json, {
    ...options,
    gid: options.id,
    serverless,
  });
  const own = Object.entries(options).filter(([option]) => option in SCHEDULE_OPTIONS);
  return await declareSchedule(context, request, {
    ...Object.fromEntries(own),
    id: options.id,
    overlap: options.overlap,
  });
}
