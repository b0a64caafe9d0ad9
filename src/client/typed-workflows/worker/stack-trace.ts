// The stack trace of an exception, as it is recorded with a step's attempt.
//
// It has only frames. The message, which may hold a user's data, is recorded separately, and once.

export interface TraceFields {
  readonly stack?: string;
  readonly thrown_at?: string;
}

const FRAMES_MAX = 20;
const FRAME_CHARS_MAX = 240;
const CAUSES_MAX = 3;
const FRAME = /^\s+at (\S.*)$/;
const HAS_POSITION = /:\d+:\d+\)?$/;
const RUNTIME_FRAME = /(?:^|[ (])node:/;
const DEPENDENCY_FRAME = /[\\/]node_modules[\\/]/;

/** The path of this library: its source folder, or else its bundle. */
const CLIENT_LOCATION =
  /^(?:.*? \()?(.*?)(?:typed-workflows[\\/]worker[\\/]stack-trace\.[jt]s)?:\d+:\d+\)?$/.exec(
    framesOf(new Error('here'))[0] ?? '',
  )?.[1];

/** Empty if what was thrown has no frames. It never throws. */
export function traceOf(error: unknown): TraceFields {
  const traces = causesOf(error).map(framesOf);
  const positionedFrames = traces
    .flat()
    .filter((one) => HAS_POSITION.test(one) && !RUNTIME_FRAME.test(one));
  const thrownAt = positionedFrames.find(isApplicationFrame) ?? positionedFrames[0];
  const lines = traces.flatMap((frames, depth) =>
    frames.map((frame, at) => `${depth > 0 && at === 0 ? 'caused ' : ''}at ${shortened(frame)}`),
  );
  if (lines.length === 0) return {};
  const stack = lines.slice(0, FRAMES_MAX).join('\n');
  if (thrownAt === undefined) return { stack };
  // Strips `async`, or one location would have two names, depending on whether it had awaited.
  return { stack, thrown_at: shortened(thrownAt.replace(/^async /, '')) };
}

function isApplicationFrame(frame: string): boolean {
  return (
    !DEPENDENCY_FRAME.test(frame) &&
    (CLIENT_LOCATION === undefined || !frame.includes(CLIENT_LOCATION))
  );
}

/** Keeps the end of the frame, which has the file and the line. */
function shortened(frame: string): string {
  return frame.length <= FRAME_CHARS_MAX ? frame : `…${frame.slice(1 - FRAME_CHARS_MAX)}`;
}

function causesOf(error: unknown): readonly unknown[] {
  const chain = [error];
  while (chain.length <= CAUSES_MAX) {
    const cause = fieldOf(chain.at(-1), 'cause');
    if (cause === undefined || chain.includes(cause)) break;
    chain.push(cause);
  }
  return chain;
}

function framesOf(error: unknown): readonly string[] {
  const [stack, message] = [fieldOf(error, 'stack'), fieldOf(error, 'message')];
  if (typeof stack !== 'string') return [];
  // A message can have lines that look like frames, as when it quotes another service's error.
  const isQuoted = typeof message === 'string' && message.includes('\n') && stack.includes(message);
  const rest = isQuoted ? stack.slice(stack.indexOf(message) + message.length) : stack;
  return rest.split('\n').flatMap((line) => FRAME.exec(line)?.[1] ?? []);
}

/** Anything can be thrown, also an object whose getters throw. */
function fieldOf(value: unknown, name: string): unknown {
  try {
    return (value as Readonly<Record<string, unknown>> | undefined)?.[name];
  } catch {
    return undefined;
  }
}
