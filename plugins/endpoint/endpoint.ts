/**
 * An endpoint: the request and the result of one container interface. Plain JSON, as stored in the journal.
 *
 * An entry exists before any lease or kernel entry (phase `attaching`), and is deleted only when both are gone.
 * So after a crash every incomplete endpoint is known by name: a repeated attach completes it, a detach removes
 * it.
 *
 * `detaching` is not stored. After a crash such an entry is `attached` again if it still has its leases;
 * otherwise their absence identifies it.
 */
import type { Cidr, Family, Ip, Mac } from "../../base/addr/index.ts";
import type { AttachedEndpoint, DefaultRoute, PublishedPort } from "../../overlay/index.ts";

/** Identifies an interface; unique on a node. */
export interface EndpointRef {
  readonly containerId: string;
  readonly ifname: string;
}

/** The requester of an endpoint: garbage collection of one never removes endpoints of another. */
export interface EndpointOrigin {
  readonly plugin: "cni" | "docker" | "podman" | "peer";
  /** CNI: the network name in the configuration; podman: the name of its network; a WireGuard peer: its own. */
  readonly name: string;
}

/** A host port to publish for the container. */
export interface PortRequest {
  readonly protocol: PublishedPort["protocol"];
  /** Absent: every address of the host; `0.0.0.0` and `::`: every address of that family. */
  readonly hostIp?: Ip;
  readonly hostPort: number;
  readonly port: number;
}

export type EndpointForm =
  | {
      /** A veth pair into the namespace. */
      readonly kind: "interface";
      readonly netns: string;
      readonly mac?: Mac;
      /** Default: the MTU of the network's worst path. */
      readonly mtu?: number;
      /** Default `first`. */
      readonly defaultRoute?: DefaultRoute;
      readonly ports?: readonly PortRequest[];
    }
  | {
      /**
       * A veth pair whose peer the runtime moves into its sandbox. All addresses are given and already
       * leased. They stay leased when the endpoint is removed; the owner of the leases releases them.
       */
      readonly kind: "handover";
      /** Namespace of the sandbox; it need not be visible here. */
      readonly netns: string;
      readonly mac?: Mac;
      readonly mtu?: number;
      /** One per family. */
      readonly gateways: readonly Ip[];
    }
  /** Addresses only; another plugin creates the interface. */
  | { readonly kind: "addresses" };

export interface AttachRequest extends EndpointRef {
  readonly network: string;
  readonly origin: EndpointOrigin;
  readonly form: EndpointForm;
  /** Requested addresses, at most one per family; the others are chosen. */
  readonly addresses: readonly Ip[];
  /** Default: all families of the network. */
  readonly families?: readonly Family[];
  /** For network policies; Docker's are known only after the container has started. */
  readonly labels?: Readonly<Record<string, string>>;
  /** Further DNS names of the container in this network. */
  readonly aliases?: readonly string[];
  /** Only for the containers of podman. */
  readonly podman?: PodmanSettings;
}

/** The settings of a container, as podman reported them at its start. */
export interface PodmanSettings {
  /** For network policies, instead of the request's labels. Absent if they are unknown. */
  readonly labels?: Readonly<Record<string, string>>;
  /** `labels` without those of the image. Releases up to 0.10.0 omit them. */
  readonly ownLabels?: Readonly<Record<string, string>>;
  /** Why podman reported nothing. */
  readonly failure?: string;
  readonly isPod?: true;
  readonly asksForService?: true;
  /** The servers of `--dns`, unless that names Heddle. */
  readonly ownDns?: readonly string[];
  /** A further network of the container has podman's own name server, which forwards other names to `upstream`. */
  readonly aardvark?: { readonly network: string; readonly upstream: "heddle" | "other" | "none" };
}

export interface EndpointAddress {
  readonly ip: Ip;
  readonly pool: Cidr;
}

interface Entry {
  readonly request: AttachRequest;
  /** Wall clock, for display only. */
  readonly createdAtMs: number;
  /** The boot of the host in which the entry was written. Releases up to 0.8.0 omit it. */
  readonly bootId?: string;
}

export type Endpoint =
  | (Entry & { readonly phase: "attaching" })
  | (Entry & {
      readonly phase: "attached";
      readonly addresses: readonly EndpointAddress[];
      readonly link?: AttachedEndpoint;
    })
  | (Entry & { readonly phase: "detaching"; readonly addresses: readonly EndpointAddress[] });

export type CompleteEndpoint = Extract<Endpoint, { phase: "attached" }>;

/** True when a repeated attach has the same request. */
export function isSameRequest(a: AttachRequest, b: AttachRequest): boolean {
  return canonical(a) === canonical(b);
}

function canonical({ containerId, ifname, network, origin, form, addresses }: AttachRequest): string {
  const { defaultRoute = "first", ports = [] } = form.kind === "interface" ? form : {};
  const shape =
    form.kind === "addresses"
      ? [form.kind]
      : [form.kind, form.netns, form.mac ?? "", form.mtu ?? 0, defaultRoute, ports];
  return JSON.stringify([
    containerId,
    ifname,
    network,
    origin.plugin,
    origin.name,
    shape,
    addresses.toSorted(),
  ]);
}

/** For messages: `3f2a90c1d2e4/eth0`. */
export function showEndpoint({ containerId, ifname }: EndpointRef): string {
  return `${containerId.slice(0, 12)}/${ifname}`;
}
