// One invocation of a command: its cluster connection, output and prompts.
//
// Invariant: all data from the cluster is sanitized here before a view gets it.

import type { OutputName } from '../contract/command.ts';
import { Cluster } from './cluster.ts';
import { withFolder } from './cluster-folder.ts';
import { type Exit, Failure, fileFailure, interruption } from './failure.ts';
import type { Globals, Parameters } from './parameters.ts';
import type { Progress } from './progress.ts';
import { asFrame, ENTER_SCREEN, LEAVE_SCREEN, watchKeys } from './screen.ts';
import type { Output, Terminal } from './terminal.ts';
import { jsonLine, sanitize } from './text.ts';
import { type Lines, textOf, View } from './view.ts';
import { credentialsOf } from './wire.ts';

/** A CLI command: its help, its parameters, and how it runs and prints its result. */
export interface Definition<Input = object, Result = unknown> {
  /** The words of the command, such as `txn show`. */
  readonly name: string;
  readonly summary: string;
  readonly details?: string;
  /** The arguments of a typical call. */
  readonly example?: string;
  readonly args?: Parameters;
  readonly options?: Parameters;
  /** The possible schemas of the `--json` output. */
  readonly prints: readonly OutputName[];
  /** Describes the change, for a command whose API endpoint has no dry run. */
  plan?(input: Input, session: Session): string | Promise<string>;
  /** Whether the plan must be confirmed. */
  readonly needsConfirmation?: boolean;
  /**
   * Whether the command works on the files in --cluster-dir, which need not exist yet. Connection
   * settings are then not loaded from it.
   */
  readonly managesClusterDir?: boolean;
  /** A streaming command yields several results. */
  run(input: Input, session: Session): Promise<Result> | AsyncIterable<Result>;
  /** All strings in `result` are already sanitized. */
  show(result: Result, view: View, input: Input): Lines | Promise<Lines>;
  exit?(result: Result): Exit;
}

type Show<T> = (value: T, view: View) => Lines | Promise<Lines>;

interface ConfirmationFlags {
  readonly dryRun?: boolean;
  readonly yes?: boolean;
}

const NOTHING_CHANGED = 'This was a dry run. Nothing was changed.';

/** One invocation of a command: its cluster connection, output and prompts. */
export class Session {
  readonly cluster: Cluster;
  readonly terminal: Terminal;
  readonly globals: Globals;
  readonly #input: ConfirmationFlags;
  #isFullScreen = false;
  #keys: ReturnType<typeof watchKeys> | undefined;

  /** @throws Failure */
  constructor(terminal: Terminal, globals: Globals, input: object) {
    const { endpoints, timeout: timeoutMs } = globals;
    const credentials = credentialsOf(globals, terminal);
    this.cluster = new Cluster(endpoints, { credentials, timeoutMs, signal: terminal.signal });
    this.terminal = terminal;
    this.globals = globals;
    this.#input = input;
    const plaintextEndpoint = endpoints.find((one) =>
      /^http:\/\/(?!(127[\d.]+|localhost|\[::1\])(:|$))/.test(one),
    );
    if (credentials.token !== undefined && plaintextEndpoint !== undefined)
      this.note(`Warning: ${plaintextEndpoint} has no TLS, so your token is sent in plaintext.`);
  }

  /**
   * Connects to this folder's cluster, ignoring the endpoints and the CA from the environment.
   * @throws Failure
   */
  clusterOf(clusterDir: string): Cluster {
    const globals = withFolder(
      { ...this.globals, clusterDir, ca: undefined },
      this.terminal,
      false,
    );
    return new Session(this.terminal, globals, this.#input).cluster;
  }

  /** @throws Failure */
  async perform(definition: Definition): Promise<Exit> {
    const input = this.#input;
    const plan = await definition.plan?.(input, this);
    if (plan !== undefined && input.dryRun === true) {
      await this.#print({ plan }, (sanitized, view) => view.wrapped(sanitized.plan));
      return 'ok';
    }
    if (plan !== undefined && definition.needsConfirmation === true)
      await this.confirm(plan, (sanitized, view) => view.wrapped(sanitized));
    const results = definition.run(input, this);
    let exit: Exit = 'ok';
    try {
      for await (const result of results instanceof Promise ? [results] : results) {
        const isReaderOpen = await this.#print(result, (sanitized, view) =>
          definition.show(sanitized, view, input),
        );
        exit = definition.exit?.(result) ?? 'ok';
        if (!isReaderOpen) break;
      }
    } finally {
      this.#keys?.release();
      if (this.#isFullScreen) this.terminal.stdout.write(LEAVE_SCREEN);
    }
    return exit;
  }

  /** Whether a confirmation would prompt the user. */
  get canAsk(): boolean {
    const { stdin, stderr } = this.terminal;
    return this.#input.yes !== true && stderr.isTTY === true && stdin().isTTY === true;
  }

  /** Shows the preview, and returns if the user confirms. @throws Failure */
  async confirm<T>(preview: T, show: Show<T>): Promise<void> {
    const { stderr } = this.terminal;
    const isConfirmed = this.#input.yes === true;
    const { canAsk } = this;
    if (canAsk || !this.globals.json) stderr.write(`${await this.#text(stderr, preview, show)}\n`);
    if (isConfirmed) return;
    if (!canAsk) {
      throw new Failure(
        'notConfirmed',
        'NOT_CONFIRMED',
        'nothing was changed, because there is no terminal for the confirmation prompt',
        'Add --yes to skip the prompt.',
      );
    }
    stderr.write('Continue? [y/N] ');
    if (!/^y(es)?$/i.test(await this.#readLine()))
      throw new Failure('notConfirmed', 'NOT_CONFIRMED', 'nothing was changed');
  }

  /** Makes a change, using its API endpoint's dry run as the preview. @throws Failure */
  async previewed<T>(send: (dryRun: boolean) => Promise<T>, show: Show<T>): Promise<T> {
    const preview = await send(true);
    if (this.#input.dryRun === true) return preview;
    // With --yes the preview is not shown, because the result repeats it.
    if (this.#input.yes !== true) await this.confirm(preview, show);
    return send(false);
  }

  /**
   * Switches a terminal to full-screen mode, where each result replaces the previous one. The
   * signal fires when the user quits.
   */
  enterFullScreen(): AbortSignal {
    const { stdin, stdout, environment, signal } = this.terminal;
    this.#isFullScreen =
      stdout.isTTY === true && environment['TERM'] !== 'dumb' && !this.globals.json;
    if (this.#isFullScreen) stdout.write(ENTER_SCREEN);
    if (this.#isFullScreen && stdin().isTTY === true) this.#keys = watchKeys(this.terminal);
    return this.#keys?.ended ?? signal;
  }

  /** Prints a message to stderr, outside the result. */
  note(sentence: string): void {
    if (!this.globals.json) this.terminal.stderr.write(`${sanitize(sentence)}\n`);
  }

  /** Shows progress while `work` runs. */
  async withProgress<T>(work: (progress: Progress) => Promise<T>): Promise<T> {
    const { Progress } = await import('./progress.ts');
    const progress = new Progress(this.terminal, (sentence) => this.note(sentence));
    return work(progress).finally(() => progress.end());
  }

  async #readLine(): Promise<string> {
    const { stdin, signal } = this.terminal;
    const { createInterface } = await import('node:readline');
    const lines = createInterface({ input: stdin(), terminal: false, signal });
    const line = await new Promise<string>((resolve) =>
      lines.once('line', resolve).once('close', () => resolve('')),
    );
    lines.close();
    if (signal.aborted) throw interruption('Nothing was changed.');
    return line.trim();
  }

  /**
   * Applies backpressure from a slow reader. Returns false if the reader has closed the pipe, as
   * `head` does.
   */
  async #print<T>(result: T, show: Show<T>): Promise<boolean> {
    const { stdout } = this.terminal;
    const footer = textOf(this.#input.dryRun === true && ['', NOTHING_CHANGED]);
    const text = this.globals.json
      ? `${jsonLine(result)}\n`
      : (await this.#text(stdout, result, show)) + footer;
    const error = await new Promise<NodeJS.ErrnoException | null | undefined>((resolve) =>
      stdout.write(this.#isFullScreen ? asFrame(text, stdout) : text, resolve),
    );
    if (error && error.code !== 'EPIPE') throw fileFailure('the standard output', error);
    return !error;
  }

  async #text<T>(output: Output, value: T, show: Show<T>): Promise<string> {
    return textOf(await show(sanitize(value), new View(this.terminal, output, this.globals.wide)));
  }
}
