/** The workloads of a server: its catalog and keys, tokens, sessions, prepared queries and tenants. */
import { join } from "node:path";
import { registerBalanced } from "./agent-parts.ts";
import { addTenant, addToken, fieldOf, root, withUp } from "./up.ts";
import type { Part } from "./workload.ts";

/** Each item is a node with an instance, a check and a key. Every fifth check fails. */
export const catalog: Part = (measure) =>
  withUp(({ pid, directory, command }) => {
    const file = join(directory, "saved.snap");
    const add = async (at: number) => {
      const Service = { ID: "i", Service: `s${at >> 1}`, Port: 80 };
      const Check = { Name: "up", ServiceID: "i", Status: at % 5 === 0 ? "critical" : "passing" };
      await root("PUT catalog/register", { Node: `n${at}`, Address: "192.0.2.9", Service, Check });
      await root(`PUT kv/app/${at}`, { at });
    };
    const commands = ["service ls", "node ls", "check ls", "kv export"];
    return measure({
      size: 150,
      pids: [pid, process.pid],
      add,
      single: { status: () => root("GET heddle/status") },
      whole: {
        ...Object.fromEntries(
          commands.map((line) => [line.replace(/\W+/, "_"), () => command(...line.split(" "))]),
        ),
        fabric: () => root("GET heddle/status/fabric"),
        save: () => command("snapshot", "save", file),
        restore: () => command("snapshot", "restore", file, "--user-data", "--yes"),
      },
    });
  });

/** Each token has a policy of its own. */
export const tokens: Part = (measure) =>
  withUp(async ({ pid }) => {
    const rules = (name: string) => `key_prefix "${name}/" { policy = "write" }`;
    const own = await addToken("own", rules("own"));
    await own.client("PUT kv/own/key", 1);
    await measure({
      size: 200,
      pids: [pid],
      add: (at) => addToken(`p${at}`, rules(`p${at}`)),
      single: {
        async create(round) {
          const { accessor, policy } = await addToken(`new${round}`, rules("new"));
          await root(`DELETE acl/token/${accessor}`);
          await root(`DELETE acl/policy/${policy}`);
        },
        async edit_and_use(round) {
          await root(`PUT acl/policy/${own.policy}`, {
            Name: "own",
            Rules: rules("own") + rules(`r${round}`),
          });
          await own.client("GET kv/own/key");
        },
      },
      whole: { list: () => root("GET acl/tokens") },
    });
  });

/** Each session of the node has a TTL and a lock. */
export const sessions: Part = (measure) =>
  withUp(async ({ pid }) => {
    const lock = async (key: number | string) => {
      const id = fieldOf(await root("PUT session/create", { TTL: "1h", LockDelay: "0s" }), "ID");
      if ((await root(`PUT kv/locks/${key}?acquire=${id}`)).trim() !== "true")
        throw new Error(`no lock ${key}`);
      return id;
    };
    const own = await lock("own");
    await root("PUT agent/service/register", { Name: "app", Check: { CheckID: "app", TTL: "1h" } });
    await measure({
      size: 150,
      pids: [pid],
      add: lock,
      single: {
        lock: async (round) => root(`PUT session/destroy/${await lock(`new${round}`)}`),
        renew: () => root(`PUT session/renew/${own}`),
        flip: (round) => root(`PUT agent/check/${round % 2 === 0 ? "fail" : "pass"}/app`),
      },
      whole: { list: () => root("GET session/list") },
    });
  });

/** Every second query is a template. */
export const queries: Part = (measure) =>
  withUp(async ({ pid }) => {
    const add = (at: number) =>
      root("POST query", {
        Name: `q${at}-`,
        Service: { Service: "web" },
        ...(at % 2 === 1 && { Template: { Type: "name_prefix_match" } }),
      });
    await registerBalanced("web", 0);
    await measure({
      size: 100,
      pids: [pid],
      add,
      single: {
        create: async (round) => root(`DELETE query/${fieldOf(await add(1e6 + round), "ID")}`),
        execute: () => root("GET query/q1-any/execute"),
      },
      whole: { list: () => root("GET query") },
    });
  });

/** Each tenant has a network, a token, five keys and a service. */
export const tenants: Part = (measure) =>
  withUp(async ({ pid }) => {
    const own = await addTenant("own", 254);
    const register = (client: typeof root, Name: string, pool: number) =>
      client("PUT agent/service/register", { Name, Address: `10.100.${pool}.9` });
    await measure({
      size: 10,
      pids: [pid],
      async add(at) {
        const client = await addTenant(`t${at}`, at);
        for (let key = 0; key < 5; key++) await client(`PUT kv/t${at}/${key}`, key);
        await register(client, `t${at}-web`, at);
      },
      single: {
        create: (round) =>
          addTenant(`new${round}`, 255).then(() => root(`DELETE heddle/tenants/new${round}`)),
        put: (round) => own("PUT kv/own/key", round),
        register: () => register(own, "own-web", 254).then(() => own("PUT agent/service/deregister/own-web")),
        own_services: () => own("GET catalog/services"),
        show: () => own("GET heddle/tenants/own"),
      },
      whole: { list: () => root("GET heddle/tenants"), fabric: () => root("GET heddle/status/fabric") },
    });
  });
