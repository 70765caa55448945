/**
 * Creates, changes and deletes the links of backends. A link has its MAC from the start, because udev changes one that
 * has not (systemd #1155).
 *
 * A different VNI, port or family of the local address requires a new VXLAN device, which gets the same MAC.
 * Everything else is changed in place. So a node whose underlay address changes keeps its entries, and containers lose
 * no packet. A link of another program with the same name is left alone, and the node does without the device.
 */
import { familyOf } from "../../base/addr/index.ts";
import type { KernelOperation, Link } from "../../kernel/index.ts";
import type { Device, DeviceLink } from "../backends/index.ts";
import { deviceSettings, putSetting } from "../endpoint/settings.ts";
import { isDevice } from "../entry/ownership.ts";

export interface DevicePlan {
  readonly puts: readonly KernelOperation[];
  /** Links that no backend needs any more; deleted last. */
  readonly deletes: readonly KernelOperation[];
  /** Names of links whose present entries the plan leaves alone, because the kernel drops them or a container needs them. */
  readonly gone: ReadonlySet<string>;
}

/**
 * A new link has its settings before it comes up. `isAttaching`: a container may become a port of any bridge, so unused
 * ones stay until a later pass.
 */
export function planDevices(
  desired: readonly Device[],
  links: readonly Link[],
  { hasIpv6, isAttaching }: { readonly hasIpv6: boolean; readonly isAttaching: boolean },
): DevicePlan {
  const puts: KernelOperation[] = [];
  const gone = new Set<string>();
  const observed = new Map(links.filter(isDevice).map((link) => [link.name, link]));
  const indexes = new Map(links.map(({ name, index }) => [name, index]));
  for (const { link, bridge } of desired) {
    const { name } = link;
    const current = observed.get(name);
    observed.delete(name);
    const port = bridge === undefined ? {} : { masterIndex: bridge };
    if (current && isSame(link, current)) {
      puts.push(...adjust(link, current));
      const isPort = current.masterIndex === indexes.get(bridge ?? "");
      if (bridge !== undefined && (!isPort || gone.has(bridge)))
        puts.push({ op: "link.change", link: current.index, change: port });
      continue;
    }
    gone.add(name);
    if (current) puts.push({ op: "link.delete", link: current.index });
    const settings = deviceSettings(link)
      .filter(([setting]) => hasIpv6 || !setting.startsWith("ipv6/"))
      .map((each) => putSetting(name, ...each));
    const up = { op: "link.change", link: name, change: { up: true, ...port } } as const;
    puts.push({ op: "link.create", link }, ...settings, up);
  }
  for (const name of observed.keys()) gone.add(name);
  const deletes = [...observed.values()]
    .filter(({ detail }) => detail.kind !== "bridge" || !isAttaching)
    .map(({ index }) => ({ op: "link.delete", link: index }) as const);
  return { puts, deletes, gone };
}

function isSame(desired: DeviceLink, { detail }: Link): boolean {
  if (desired.kind !== "vxlan" || detail.kind !== "vxlan") return desired.kind === detail.kind;
  return (
    detail.vni === desired.vni &&
    detail.port === desired.port &&
    detail.local !== undefined &&
    familyOf(detail.local) === familyOf(desired.local) &&
    detail.learning === desired.learning
  );
}

function adjust(desired: DeviceLink, { index: link, ...observed }: Link): KernelOperation[] {
  const { mac, mtu, alias } = desired;
  const local = desired.kind === "vxlan" ? desired.local : undefined;
  const isMoved = observed.detail.kind === "vxlan" && local !== undefined && observed.detail.local !== local;
  const isAsDesired = observed.up && observed.mtu === mtu && observed.alias === alias && observed.mac === mac;
  return [
    ...(isMoved ? [{ op: "link.change", link, change: { local } } as const] : []),
    ...(isAsDesired ? [] : [{ op: "link.change", link, change: { mac, mtu, up: true, alias } } as const]),
  ];
}
