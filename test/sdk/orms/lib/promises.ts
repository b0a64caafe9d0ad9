// Helpers for tests that order concurrent calls.

export const ignore = (): undefined => undefined;
export const attempt = async (work: () => unknown): Promise<unknown> => await work();

export function latch(): { readonly opened: Promise<void>; open(): void } {
  let open: () => void = ignore;
  const opened = new Promise<void>((resolve) => {
    open = resolve;
  });
  return { opened, open };
}
