/**
 * The settings of the host that the cache needs, because conntrack sees only one packet per second of a cached flow
 * (networking/nf_conntrack-sysctl.rst in the kernel's documentation):
 *
 * - `be_liberal`: a segment beyond the tracked window would be invalid and miss NAT, which resets the connection.
 * - `ignore_invalid_rst`: a reset would be lost once the tracked sequence number is 2 GB behind.
 * - `timeout_unacknowledged`: all data looks unacknowledged, so an idle flow would be forgotten after 5 minutes.
 *
 * The former values are saved before the change, so a crash in between restores values that are already in place.
 */
import { applyAll, type Kernel, type KernelOperation } from "../../kernel/index.ts";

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

/** Returns the changes that it made: all or none. Conntrack must be loaded. @throws KERNEL_REFUSED */
export async function relaxConntrack(
  kernel: Sysctls,
  former: FormerSettings,
): Promise<readonly SettingChange[]> {
  const changes = await changesTo(kernel, {
    nf_conntrack_tcp_be_liberal: "1",
    nf_conntrack_tcp_ignore_invalid_rst: "1",
    nf_conntrack_tcp_timeout_unacknowledged: await kernel.sysctl(
      pathOf("nf_conntrack_tcp_timeout_established"),
    ),
  });
  if (changes.length === 0) return changes;
  // A later value may be Heddle's own, when the timeout of established flows has changed.
  former.save({ ...Object.fromEntries(changes.map(({ name, from }) => [name, from])), ...former.load() });
  try {
    await applyChanges(kernel, changes);
  } catch (error) {
    const before = Object.fromEntries(changes.map(({ name, from }) => [name, from]));
    await applyChanges(kernel, await changesTo(kernel, before));
    throw error;
  }
  return changes;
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
