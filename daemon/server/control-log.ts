/** Logs the events of the control protocol and of the federation. */
import type { Log } from "../process/log.ts";

export function logControl(log: Log, event: { readonly kind: string }): void {
  const { kind, ...fields } = event;
  if (kind === "exposed")
    log.warn(
      fields,
      "gRPC listens in plain text on a non-loopback address; use it only on a trusted network",
    );
  else if (kind.endsWith("ailed")) log.warn(fields, `control: ${kind}`);
  else log.info(fields, `control: ${kind}`);
}
