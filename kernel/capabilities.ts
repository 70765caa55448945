/** Checks the capabilities that changes to the network need (capabilities(7)). In a container, even root may lack them. */
import { readFileSync } from "node:fs";
import { FabricError } from "../base/errors/index.ts";

const needed = [
  { name: "CAP_NET_ADMIN", bit: 12n },
  { name: "CAP_SYS_ADMIN", bit: 21n },
];

const ownStatus = () => readFileSync("/proc/thread-self/status", "utf8");

/** @param status the text of /proc/PID/status */
export function missingCapabilities(status = ownStatus()): readonly string[] {
  const effective = BigInt(`0x${/^CapEff:\s*([0-9a-f]+)$/m.exec(status)?.[1] ?? "0"}`);
  return needed.filter(({ bit }) => !((effective >> bit) & 1n)).map(({ name }) => name);
}

/**
 * @param alternative what works without the capabilities, as a clause
 * @throws KERNEL_PERMISSION
 */
export function checkCapabilities(operation: string, alternative?: string, status = ownStatus()): void {
  const missing = missingCapabilities(status);
  if (missing.length === 0) return;
  const isRoot = /^Uid:\s+\d+\s+0\s/m.test(status);
  const flags = missing.map((name) => name.replace("CAP_", "--cap-add ")).join(" ");
  const grant = isRoot
    ? `grant ${missing.length === 1 ? "it" : "them"} to this container or service, for example with Docker's \`${flags}\``
    : "run the command as root";
  const fix = alternative ? `${grant}. Without these privileges, ${alternative}` : grant;
  const summary = `${operation}: ${isRoot ? "root" : "this user"} lacks ${missing.join(" and ")}`;
  throw new FabricError("KERNEL_PERMISSION", summary, { fix, details: { missing } });
}
