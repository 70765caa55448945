/**
 * Attaches one endpoint: intent to the journal and leases → kernel → result to the journal. A failure undoes all of it.
 *
 * Cost: two commits. The intent is submitted before the leases and shares their commit: a store never keeps a later
 * change and loses an earlier one.
 */
import { createHash } from "node:crypto";
import { existsSync, statSync } from "node:fs";
import { familyOf, type Mac, privateMac } from "../../base/addr/index.ts";
import { FabricError, messageOf } from "../../base/errors/index.ts";
import {
  type AttachedEndpoint,
  containerMac,
  hostInterfaceName,
  peerInterfaceName,
} from "../../overlay/index.ts";
import type { Detacher } from "./detacher.ts";
import {
  type AttachRequest,
  type CompleteEndpoint,
  type EndpointAddress,
  type EndpointForm,
  type EndpointRef,
  isSameRequest,
  showEndpoint,
} from "./endpoint.ts";
import type { EndpointJournal } from "./journal.ts";
import { hasLeases, ownerOf } from "./leases.ts";
import type { EndpointChange, EndpointServiceOptions } from "./options.ts";
import { after } from "./overlap.ts";
import { assertPortQuota, assertPortsFree, type ReservedPorts, requestedPorts } from "./published-ports.ts";
import { assertOneTenant } from "./tenant-rules.ts";

export class Attacher {
  readonly #options: EndpointServiceOptions;
  readonly #journal: EndpointJournal;
  readonly #detacher: Detacher;
  readonly #bootId: string;
  readonly #notify: (change: EndpointChange) => void;

  constructor(
    options: EndpointServiceOptions,
    journal: EndpointJournal,
    detacher: Detacher,
    notify: (change: EndpointChange) => void,
  ) {
    this.#options = options;
    this.#journal = journal;
    this.#detacher = detacher;
    this.#bootId = options.bootId ?? "";
    this.#notify = notify;
  }

  /** Must not run concurrently with another operation on the container. @throws as `EndpointService.attach` */
  async attach(request: AttachRequest): Promise<CompleteEndpoint> {
    const existing = this.#journal.get(request);
    const isRepeat = existing !== undefined && isSameRequest(existing.request, request);
    if (existing?.phase === "attached" && !isRepeat) {
      throw new FabricError(
        "ENDPOINT_EXISTS",
        `attach ${showEndpoint(request)}: the endpoint is attached to network ${JSON.stringify(existing.request.network)} with other parameters; detach it first`,
        { details: { network: existing.request.network } },
      );
    }
    if (existing && (!isRepeat || existing.phase === "detaching")) await this.#detacher.detach(request);
    const createdAtMs = isRepeat ? existing.createdAtMs : this.#options.clock.wallMs();
    if (existing?.phase === "attached")
      return this.#make(
        request,
        createdAtMs,
        await this.#allocate(request, existing.addresses),
        existing.link,
      );
    const ports = requestedPorts(request);
    this.#assertPossible(
      request,
      ports.length > 0 ? await this.#options.reservedPorts?.(request, ports) : undefined,
    );
    const attaching = { phase: "attaching", request, createdAtMs, bootId: this.#bootId } as const;
    // Takes its place and its ports at once, because other containers are checked while the disk writes.
    this.#journal.hold(attaching);
    try {
      const intent = this.#journal.put(attaching);
      return await this.#make(request, createdAtMs, await after(intent, this.#allocate(request)));
    } catch (error) {
      await this.#unwind(request, error);
      throw error;
    }
  }

  /** @throws ENDPOINT_LIMIT, ENDPOINT_HOST_NETWORK, ENDPOINT_PORT_TAKEN, ENDPOINT_TENANT_CONFLICT, TENANT_QUOTA */
  #assertPossible(request: AttachRequest, reserved: ReservedPorts | undefined): void {
    const { publishedElsewhere = () => [], netnsExists = existsSync, tenants } = this.#options;
    assertOwnNamespace(request);
    const endpoints = this.#journal.list();
    const elsewhere = publishedElsewhere();
    if (tenants) assertOneTenant(request, endpoints, tenants);
    assertPortsFree(request, endpoints, { elsewhere, reserved, netnsExists });
    const claim = { network: request.network, ports: requestedPorts(request), elsewhere };
    assertPortQuota(`attach ${showEndpoint(request)}`, claim, endpoints, tenants);
    this.#journal.assertRoom(request);
  }

  /** A repeated attach keeps its families, although the network may have got a pool of the other one since. */
  async #allocate(
    request: AttachRequest,
    earlier?: readonly EndpointAddress[],
  ): Promise<readonly EndpointAddress[]> {
    const { network, addresses } = request;
    if (request.form.kind === "handover") return this.#leased(request);
    // The file of a peer names its addresses, so it could not use a further one.
    const isFixed = request.origin.plugin === "peer" && addresses.length > 0;
    const kept = earlier?.map(({ ip }) => ip) ?? (isFixed ? addresses : undefined);
    const families = kept?.map(familyOf) ?? request.families;
    const leases = await this.#options.addresses.allocate({
      network,
      owner: ownerOf(request),
      addresses,
      ...(families && { families }),
    });
    return leases.map(({ ip, pool }) => ({ ip, pool }));
  }

  /** @throws ENDPOINT_LEASE_LOST */
  #leased(request: AttachRequest): readonly EndpointAddress[] {
    return request.addresses.map((ip) => {
      const lease = this.#options.addresses.leaseAt(ip);
      if (lease) return { ip, pool: lease.pool };
      throw new FabricError(
        "ENDPOINT_LEASE_LOST",
        `attach ${showEndpoint(request)}: ${ip} is not leased; request the address first`,
        { details: { lost: [ip] } },
      );
    });
  }

  async #make(
    request: AttachRequest,
    createdAtMs: number,
    addresses: readonly EndpointAddress[],
    earlier?: AttachedEndpoint,
  ): Promise<CompleteEndpoint> {
    const { network, form } = request;
    const entry = { phase: "attached", request, createdAtMs, bootId: this.#bootId, addresses } as const;
    const [first] = addresses;
    await this.#options.flows?.clear(addresses.map(({ ip }) => ip));
    if (form.kind === "addresses" || !first) {
      await this.#journal.put(entry);
      this.#stillLeased(entry);
      this.#detacher.forget(request);
      this.#notify({ kind: "attached" });
      return entry;
    }
    const hostIfname = hostInterfaceName(request.containerId, request.ifname);
    const segment = await this.#options.segment?.(network);
    const link = await this.#options.links.attach({
      ...ownerOf(request),
      netns: form.netns,
      hostIfname,
      mac: form.mac ?? containerMac(first.ip),
      hostMac: hostMac(request),
      mtu: form.mtu ?? (await this.#options.mtu(network)),
      addresses: addresses.map(({ ip }) => ip),
      ...(segment && { segment }),
      ...(form.kind === "handover" && {
        handover: { peerIfname: peerInterfaceName(hostIfname), gateways: form.gateways },
      }),
      ...(form.kind === "interface" && {
        pools: this.#options.pools?.(network) ?? addresses.map(({ pool }) => pool),
        ...routingRequest(form, earlier),
      }),
    });
    const endpoint = { ...entry, link };
    await this.#journal.put(endpoint);
    this.#stillLeased(endpoint);
    this.#detacher.forget(request);
    this.#notify({ kind: "attached", link });
    if (link.isPublished) await this.#options.onPublished?.();
    return endpoint;
  }

  /** Checks the leases again, because the node lease may have expired during the kernel's work. */
  #stillLeased(endpoint: CompleteEndpoint): CompleteEndpoint {
    if (hasLeases(endpoint, this.#options.addresses)) return endpoint;
    throw new FabricError(
      "ENDPOINT_LEASE_LOST",
      `attach ${showEndpoint(endpoint.request)}: the node lease changed meanwhile; try again`,
      { details: { lost: endpoint.addresses.map(({ ip }) => ip) } },
    );
  }

  /** Undoes a failed attach. If that fails, too, the entry stays so that a detach can complete it. */
  async #unwind(request: AttachRequest, error: unknown): Promise<void> {
    try {
      await this.#detacher.detach(request);
    } catch (undo) {
      throw new FabricError(
        "ENDPOINT_UNWIND_FAILED",
        `attach ${showEndpoint(request)}: ${messageOf(error)}; the cleanup also failed, so detach it: ${messageOf(undo)}`,
        { cause: error },
      );
    }
  }
}

/** Derives the MAC address of the host's end from the interface, so that a repeated attach gets the same one. */
function hostMac({ containerId, ifname }: EndpointRef): Mac {
  return privateMac(createHash("sha256").update(`host ${containerId} ${ifname}`).digest());
}

/**
 * Ensures that a container has its own network namespace. In the host's namespace, an interface with a default
 * route would disconnect the host.
 * @throws ENDPOINT_HOST_NETWORK
 */
function assertOwnNamespace(request: AttachRequest): void {
  const { form } = request;
  if (form.kind !== "interface" || !isHostNamespace(form.netns)) return;
  throw new FabricError(
    "ENDPOINT_HOST_NETWORK",
    `attach ${showEndpoint(request)}: ${form.netns} is the host's own network namespace; use a separate namespace for the container`,
  );
}

/** Compares device and inode, which are the same for every path to a namespace. */
function isHostNamespace(path: string): boolean {
  const [other, own] = [path, "/proc/self/ns/net"].map((each) => statSync(each, { throwIfNoEntry: false }));
  return other !== undefined && own !== undefined && other.ino === own.ino && other.dev === own.dev;
}

/**
 * Converts an interface's options, apart from its address, to the overlay's form.
 * `earlier`: the existing link of a repeated attachment, which keeps its routes.
 */
function routingRequest(
  { defaultRoute, ports = [] }: Extract<EndpointForm, { kind: "interface" }>,
  earlier: AttachedEndpoint | undefined,
): Pick<AttachedEndpoint, "defaultRoute" | "routing" | "isPublished"> {
  return {
    ...(defaultRoute && { defaultRoute }),
    ...(earlier?.routing && { routing: earlier.routing }),
    ...(ports.length > 0 && { isPublished: true }),
  };
}
