/**
 * The part for sets. While the fabric has no set, it only watches an empty prefix; all other code is loaded on
 * demand.
 */
import { type ComponentStatus, problemRows } from "../../api/index.ts";
import { Runner } from "../../base/clock/index.ts";
import type { Problem } from "../../base/problems/index.ts";
import { ago, count, someOf } from "../../base/text/index.ts";
import { nearEnd } from "../../daemon/process/index.ts";
import { backendsPart, serverPart, storePart } from "../../daemon/server/index.ts";
import { type RegistryReads, setsPrefix } from "../../registry/index.ts";
import { PrefixMirror } from "../../store/index.ts";
import { bgpPart } from "../bgp/server/part.ts";
import { peersPart } from "../peers/server/part.ts";
import { policyPart } from "../policy/server/part.ts";
import { tenantsPart } from "../tenants/server/part.ts";
import type { SetMember } from "./declaration/member.ts";
import { setLimits } from "./limits.ts";
import type { openSets } from "./open-sets.ts";
import { accessorOf, currentReport, readSets } from "./records.ts";

export const setsPart = serverPart({
  name: "sets",
  needs: {
    storage: storePart,
    api: backendsPart,
    policies: policyPart,
    bgp: bgpPart,
    peers: peersPart,
    tenants: tenantsPart,
  },
  async open({ options, clock, log, teardown }, { storage, api, policies, bgp, peers, tenants }) {
    const { store } = storage;
    const mirror = await PrefixMirror.open(store, setsPrefix, clock);
    let opened: Promise<ReturnType<typeof openSets>> | undefined;
    const load = () =>
      (opened ??= import("./open-sets.ts").then(async (module) =>
        module.openSets(
          {
            ...api,
            policies: await policies(),
            bgp,
            peers: await peers(),
            tenants,
            networksMax: options.limits?.ipam?.networksMax,
          },
          {
            store,
            get shared() {
              return storage.shared;
            },
            clock,
            log,
          },
        ),
      ));
    teardown.add("sets", async () => {
      mirror.close();
      (await opened)?.lock.close();
    });
    // An apply that began on the embedded store holds no lock that other servers see.
    storage.onShared(async () => (await opened)?.lock.earlierTasks());
    const sets = async () => (await load()).sets;
    const check = async () => {
      if (mirror.records.size > 0 && api.registry.contact().following) await (await load()).restorer.check();
    };
    return {
      declaredSets: {
        list: async () => (await sets()).list(),
        read: () => readSets(store),
        release: async (name) => (await sets()).release(name),
      },
      operations: async () => (await import("./routes.ts")).setOperations(sets),
      async setOfPeer(peer) {
        const has = ({ section, name }: SetMember) => section === "peers" && name === peer;
        return [...(await readSets(store))].find(([, { members }]) => members.some(has))?.[0];
      },
      serve() {
        const action = "compare the sets with the fabric";
        const runner = new Runner({
          action,
          clock,
          pass: check,
          intervalMs: setLimits.setCheckMs,
          onFailure: (error) => log.warn({ error }, `${action}; retrying`),
        });
        runner.start();
        teardown.add("check of sets", () => runner.stop());
      },
      status: () => setsComponent(mirror.records, api.registry.acl.tokens, clock.wallMs()),
    };
  },
});

type Tokens = Pick<RegistryReads["acl"]["tokens"], "get">;

/** The servers restore a set with the rights of the token that applied it. */
function tokenProblems(set: string, declared: string, tokens: Tokens, nowMs: number): Problem[] {
  const token = tokens.get(accessorOf(declared));
  const end =
    token?.expiresAtMs === undefined
      ? undefined
      : nearEnd({ ...token, expiresAtMs: token.expiresAtMs }, nowMs);
  if (end === undefined) return [];
  const summary = `the ACL token that applied set ${set} ${end}`;
  const fix = "run `heddle apply` with its file again, and with a token that does not expire";
  return [{ code: "acl-token-expiring", subject: set, summary, fix }];
}

/** `records` are those of records.ts, by their key after `sets/`. */
export function setsComponent(
  records: ReadonlyMap<string, string>,
  tokens: Tokens,
  nowMs: number,
): readonly ComponentStatus[] {
  const sets = [...records].flatMap(([key, text]) => {
    const [kind, name = ""] = key.split("/");
    return kind === "declared"
      ? [{ name, text, ...currentReport(text, records.get(`reports/${name}`)) }]
      : [];
  });
  if (sets.length === 0) return [];
  const problems = sets.flatMap(({ name, problem }) => (problem ? `set ${name}: ${problem}` : []));
  if (problems.length > 0)
    return problemRows("sets", [
      {
        code: "set-not-restored",
        summary: someOf(problems, 1),
        fix: "run `heddle apply` with its file again",
      },
    ]);
  const ending = sets.flatMap(({ name, text }) => tokenProblems(name, text, tokens, nowMs));
  if (ending.length > 0) return problemRows("sets", ending);
  const [last] = sets
    .flatMap(({ name, restored }) => (restored ? { name, ...restored } : []))
    .toSorted((a, b) => b.atMs - a.atMs);
  const note = last ? `; restored ${last.members} of set ${last.name} ${ago(nowMs - last.atMs)}` : "";
  return [{ name: "sets", state: "ok", summary: `${count(sets.length, "set")} as declared${note}` }];
}
