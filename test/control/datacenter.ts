/** A datacenter in one process: its own store and authority, and servers with TLS on loopback, links and the HTTP API. */
import { expect, onTestFinished } from "vitest";
import { createApi } from "../../api/index.ts";
import type { Cidr } from "../../base/addr/index.ts";
import { type Clock, systemClock } from "../../base/clock/index.ts";
import {
  CertificateIssuer,
  ControlServer,
  Federation,
  type LinkLimits,
  linkTokenSpec,
} from "../../control/index.ts";
import { serverAcl } from "../../daemon/server/acl.ts";
import { PoolAuthority } from "../../ipam/index.ts";
import { Registry, RegistryWriter } from "../../registry/index.ts";
import { MemoryStore } from "../../store/index.ts";

export type DatacenterServer = Awaited<ReturnType<TestDatacenter["server"]>>;

interface ServerSpec {
  readonly listen?: string;
  readonly limits?: Partial<LinkLimits>;
  readonly acl?: "deny";
}

/** Links react quickly, but a loaded machine does not break them. */
const testLimits = {
  linkHeartbeatMs: 50,
  linkRetryMs: 50,
  linkRenewRetryMs: 100,
  linkRangesMs: 50,
  linkStaleAfterMs: 50_000,
};

export class TestDatacenter {
  readonly store = new MemoryStore({ clock: systemClock });
  readonly pools: Cidr[] = [];
  /** Added to the clocks of its links and its authority. */
  readonly ahead = { wallMs: 0, monotonicMs: 0 };
  readonly #clock: Clock = {
    ...systemClock,
    wallMs: () => systemClock.wallMs() + this.ahead.wallMs,
    monotonicMs: () => systemClock.monotonicMs() + this.ahead.monotonicMs,
  };

  /** Starts a server, which ends with the test. Like every new fabric, each datacenter calls itself dc1. */
  async server({ listen = "127.0.0.1:0", limits, acl: policy }: ServerSpec = {}) {
    const store = this.store;
    const clock = this.#clock;
    const datacenter = "dc1";
    const registry = await Registry.open({ store, clock, datacenter });
    const parts = { store, registry, clock };
    const writer = new RegistryWriter(parts);
    const issuer = new CertificateIssuer(parts);
    const federation = await Federation.open({
      ...parts,
      issuer,
      pools: async () => this.pools,
      hostNetworks: () => [],
      limits: { ...testLimits, ...limits },
      log: () => undefined,
    });
    const control = new ControlServer({
      ...parts,
      writer,
      federation,
      name: "s",
      version: "test",
      trust: issuer,
      pools: new PoolAuthority(store, clock),
      http: async () => ({ status: 200, headers: {}, body: new Uint8Array() }),
    });
    const acl = serverAcl(store, registry, clock, policy);
    const api = createApi({
      self: {
        node: "s",
        id: store.id,
        address: "127.0.0.1",
        datacenter,
        version: "test",
        server: true,
        meta: {},
      },
      clock,
      server: { registry, writer, datacenters: federation, links: federation.linkStore, ...(acl && { acl }) },
    });
    const http = async (method: string, target: string, value?: object) => {
      const { status, headers, body } = await api({
        method,
        target,
        headers: {},
        body: Buffer.from(JSON.stringify(value) ?? ""),
      });
      const text = Buffer.from(body as string).toString();
      return { status, headers, text, json: () => JSON.parse(text) };
    };
    let closed: Promise<void> | undefined;
    const close = () => {
      federation.close();
      closed ??= control.close().then(() => registry.close());
      return closed;
    };
    onTestFinished(close);
    return {
      federation,
      issuer,
      http,
      handle: api,
      close,
      linkStore: federation.linkStore,
      address: await control.listen(listen),
      token: async (name = "reader") => (await issuer.createToken(linkTokenSpec(name, {}))).text,
      /** Registers an instance on the node `n`, with its address as its id. */
      async register(Service: string, Address: string, fields: object = {}, rest: object = {}) {
        const body = {
          Node: "n",
          Address: "192.0.2.1",
          Service: { ID: Address, Service, Address, ...fields },
          ...rest,
        };
        expect((await http("PUT", "/v1/catalog/register", body)).text).toBe("true");
      },
      deregister: (ServiceID: string) => http("PUT", "/v1/catalog/deregister", { Node: "n", ServiceID }),
    };
  }
}
