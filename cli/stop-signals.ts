/**
 * The signals that people and supervisors send, and that would end this process before it has cleaned up. SIGQUIT is the
 * graceful stop of nginx and PHP-FPM. The program already ignores SIGUSR1 and SIGPIPE.
 */
const signals = [
  "SIGINT",
  "SIGTERM",
  "SIGHUP",
  "SIGQUIT",
  "SIGUSR2",
  "SIGALRM",
  "SIGPWR",
  "SIGXCPU",
] as const;

/** Returns a function that unsubscribes. */
export function onStopSignals(listener: (signal: NodeJS.Signals) => void): () => void {
  for (const signal of signals) process.on(signal, listener);
  return () => {
    for (const signal of signals) process.off(signal, listener);
  };
}
