/**
 * Detects a clock that differs from the server's. With a difference of more than five minutes, certificates count as
 * not yet valid or as expired. The node's own certificate shows the difference: it is valid from five minutes before
 * its creation by the server's clock, and its file was written on arrival by this host's clock.
 */
import { X509Certificate } from "node:crypto";
import { join } from "node:path";
import type { Check } from "../check.ts";

const issuedBeforeMs = 5 * 60_000;
/** An agent replaces a certificate that shows more than this as soon as the clocks agree, so the finding ends with its cause. */
const differenceMaxMs = 150_000;

/** The fact is how far this host's clock is ahead of the server's. */
export const clock: Check<number> = {
  name: "clock",
  needsRoot: true,
  read: (host, { dataDir }) => {
    const path = join(dataDir, "identity", "identity.json");
    const text = host.read(path);
    const writtenMs = host.writtenMs(path);
    const [, pem] = /"chain":"(.+?-----END CERTIFICATE-----)/.exec(text ?? "") ?? [];
    if (pem === undefined || writtenMs === undefined) return undefined;
    const { validFrom } = new X509Certificate(pem.replaceAll("\\n", "\n"));
    return writtenMs - (Date.parse(validFrom) + issuedBeforeMs);
  },
  judge: (aheadMs) => {
    if (Math.abs(aheadMs) <= differenceMaxMs) return [];
    const set = (on: boolean) => [["timedatectl", "set-ntp", `${on}`]];
    const safeFix = { commands: set(true), reverse: set(false) };
    return [{ code: "host-clock", facts: { aheadMs, ...safeFix }, safeFix }];
  },
};
