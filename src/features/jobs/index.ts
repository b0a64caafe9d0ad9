// The door of the work around jobs. What a job does to the state is in features/jobs/commands.ts.

export { type JobPreview, previewJob } from './preview.ts';
export { JobRunner } from './runner.ts';
