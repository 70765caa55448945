/** Heddle's side of a copy: its routes of Consul's form on a given store, with all rights and without the fence of writes. */
import { buffer } from "node:stream/consumers";
import { BodyFields, createApi, everybody, isByteStream, readToken } from "../../../api/index.ts";
import { systemClock as clock } from "../../../base/clock/index.ts";
import { isFabricError } from "../../../base/errors/index.ts";
import { version } from "../../../daemon/process/index.ts";
import { AclWriter, Registry, RegistryWriter, TokenRights } from "../../../registry/index.ts";
import { levelItem, levels, MemoryStore, type Store } from "../../../store/index.ts";
import type { Answer, ConsulApi } from "../consul-api.ts";

export type AclMode = "off" | "allow" | "deny";

export function heddleApi(store: Store, registry: Registry, mode: AclMode): ConsulApi {
  const { datacenter, acl: reads } = registry;
  const writer = new AclWriter({ store, registry, clock, isImport: true });
  const acl = mode !== "off" && {
    acl: { rights: new TokenRights(reads, datacenter, mode, clock), reads, writer, defaultPolicy: mode },
  };
  const handle = createApi({
    self: { node: "", id: "", address: "", datacenter, version, server: true, meta: {} },
    clock,
    rightsOf: everybody,
    server: { registry, writer: new RegistryWriter({ store, registry, clock }), ...acl },
  });

  /** The routes ignore `AuthMethod`. Without it, neither a logout nor the removal of the method would end the token. */
  const createLogin = async (fields: BodyFields, method: string): Promise<Answer> => {
    const authMethod = reads.authMethods.find(method)?.id;
    if (!authMethod) return { status: 400, headers: {}, text: `its auth method ${method} is not copied` };
    try {
      await writer.createToken({ ...readToken(reads, fields), authMethod });
      return { status: 200, headers: {}, text: "{}" };
    } catch (error) {
      if (!isFabricError(error) || error.code.startsWith("STORE_")) throw error;
      return { status: 400, headers: {}, text: error.message };
    }
  };

  return {
    name: "Heddle",
    async request(method, target, content = "") {
      const body = Buffer.from(content);
      const token = target === "/v1/acl/token" ? BodyFields.parse(body) : undefined;
      const login = token?.text("authmethod");
      if (token && login) return createLogin(token, login);
      const response = await handle({ method, target, headers: {}, body });
      const whole = isByteStream(response.body) ? await buffer(response.body) : response.body;
      return { status: response.status, headers: {}, text: Buffer.from(whole).toString() };
    },
  };
}

/** Runs the work on an empty Heddle in memory, at the level of the real one. That shows what the real one would refuse. */
export async function inRehearsal<T>(
  { datacenter, acl }: Registry,
  mode: AclMode,
  work: (api: ConsulApi) => Promise<T>,
): Promise<T> {
  const store = new MemoryStore({ clock });
  const ending = new AbortController();
  try {
    if (acl.isRaised) await store.txn({ success: [{ op: "put", ...levelItem(levels.own) }] });
    const registry = await Registry.open({ store, clock, datacenter, shared: false, signal: ending.signal });
    return await work(heddleApi(store, registry, mode));
  } finally {
    ending.abort();
    await store.close();
  }
}
