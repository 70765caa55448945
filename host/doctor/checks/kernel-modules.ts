/**
 * Kernels without a required driver. The check reads the same lists as modprobe(8). On a host without these lists, such
 * as a container, the state is unknown. Ubuntu for the Raspberry Pi has VXLAN in a separate package.
 */
import type { Check } from "../check.ts";

const needed = ["veth", "vxlan", "nft_reject_inet"] as const;

export interface KernelFacts {
  readonly release: string;
  readonly osRelease: string;
  readonly missing: readonly string[];
}

export const kernelModules: Check<KernelFacts> = {
  name: "kernel",
  read: (host) => {
    const release = host.read("/proc/sys/kernel/osrelease")?.trim() ?? "";
    const folder = `/lib/modules/${release}`;
    const lists = ["modules.dep", "modules.builtin"].map((name) => host.read(`${folder}/${name}`));
    if (lists.includes(undefined)) return undefined;
    const all = lists.join("\n");
    const loaded = host.list("/sys/module");
    const isThere = (name: string) => all.includes(`/${name}.ko`) || loaded.includes(name);
    const missing = needed.filter((name) => !isThere(name));
    return { release, osRelease: host.read("/etc/os-release") ?? "", missing };
  },
  whyUnknown: () => "/lib/modules does not list the drivers of the running kernel",
  judge: ({ release, osRelease, missing }) =>
    needed
      .filter((module) => missing.includes(module))
      .map((module) => ({ code: "host-kernel", facts: { release, osRelease, module } })),
};
