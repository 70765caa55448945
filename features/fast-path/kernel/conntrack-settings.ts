/**
 * The setting of the host that the cache needs (networking/nf_conntrack-sysctl.rst in the kernel's documentation).
 * Conntrack sees only one packet per second of a cached flow. Without `be_liberal`, a segment beyond the tracked window would
 * be invalid and miss NAT, which resets the connection.
 *
 * The former value is saved before the change, so a crash in between restores a value that is already in place.
 */
import { applyAll, type Kernel, type KernelOperation, refusedErrno } from "../../../kernel/index.ts";

/** Values by the name below `net.netfilter`. */
export type Settings = Readonly<Record<string, string>>;

/** Keeps the host's own values across restarts. */
export interface FormerSettings {
  load(): Settings;
  save(settings: Settings): void;
}

export interface SettingChange {
  readonly name: string;
  readonly from: string;
  readonly to: string;
}

type Sysctls = Pick<Kernel, "sysctl" | "apply">;

const pathOf = (name: string) => ["netfilter", name];

const liberalSetting = "nf_conntrack_tcp_be_liberal";

/** Returns the change, if it made one. Conntrack must be loaded. @throws KERNEL_REFUSED */
export async function relaxConntrack(
  kernel: Sysctls,
  former: FormerSettings,
): Promise<readonly SettingChange[]> {
  const changes = await changesTo(kernel, { [liberalSetting]: "1" });
  for (const { name, from } of changes) former.save({ [name]: from, ...former.load() });
  if (changes.length > 0) await applyChanges(kernel, changes);
  return changes;
}

/** @throws KERNEL_REFUSED */
export async function isRelaxed(kernel: Pick<Kernel, "sysctl">): Promise<boolean> {
  return (await kernel.sysctl(pathOf(liberalSetting))) === "1";
}

export interface Timeouts {
  readonly establishedSeconds: number;
  /** For a connection whose data is not acknowledged. */
  readonly unansweredSeconds: number;
  /** Above this timeout, conntrack waits for no ACK. */
  readonly settledAboveSeconds: number;
}

/** Returns the defaults of Linux until conntrack is loaded. @throws KERNEL_REFUSED */
export async function readTimeouts(kernel: Pick<Kernel, "sysctl">): Promise<Timeouts> {
  const read = async (name: string, byDefault: number) =>
    Number((await optionalSysctl(kernel, pathOf(name))) ?? byDefault);
  const establishedSeconds = await read("nf_conntrack_tcp_timeout_established", 432_000);
  const short = [
    await read("nf_conntrack_tcp_timeout_unacknowledged", 300),
    await read("nf_conntrack_tcp_timeout_max_retrans", 300),
  ];
  return {
    establishedSeconds,
    unansweredSeconds: Math.min(establishedSeconds, ...short),
    // Far from both, so that it stays right when the host changes one of them.
    settledAboveSeconds: Math.min(establishedSeconds - 1, Math.max(...short, establishedSeconds >> 3)),
  };
}

/** @throws KERNEL_REFUSED */
export async function changesTo(kernel: Sysctls, desired: Settings): Promise<readonly SettingChange[]> {
  const all = Object.entries(desired).map(async ([name, to]) => ({
    name,
    from: await kernel.sysctl(pathOf(name)),
    to,
  }));
  return (await Promise.all(all)).filter(({ from, to }) => from !== to);
}

/** @throws KERNEL_REFUSED */
export function applyChanges(kernel: Sysctls, changes: readonly SettingChange[]): Promise<void> {
  return applyAll(
    kernel,
    changes.map(({ name, to }): KernelOperation => ({ op: "sysctl.put", path: pathOf(name), value: to })),
  );
}

/** Returns undefined while the module with that setting is not loaded. @throws KERNEL_REFUSED */
export function optionalSysctl(
  kernel: Pick<Kernel, "sysctl">,
  path: readonly string[],
): Promise<string | undefined> {
  return kernel.sysctl(path).catch((error: unknown) => {
    if (refusedErrno(error) === "ENOENT") return undefined;
    throw error;
  });
}
