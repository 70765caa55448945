/** Connects the objects of a move to the agent. Loaded only with `--beside-consul`. */
import { statSync } from "node:fs";
import type { ApiHandler } from "../../../api/index.ts";
import { waitInBackground } from "../../../base/clock/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import { parseJson } from "../../../base/text/index.ts";
import { type AgentContext, type AgentHooks, readMessage } from "../../../daemon/agent/index.ts";
import type { HostPort } from "../../../daemon/index.ts";
import { anonymousSecret, type Rights } from "../../../registry/index.ts";
import { tokenFix } from "../consul-api.ts";
import { readDefaultToken } from "../host/default-token.ts";
import { parseListeners } from "../host/follow-settings.ts";
import { LocalConsul } from "../host/local-consul.ts";
import { MoveFiles } from "../host/move-files.ts";
import { spareOffset } from "../host/places.ts";
import { consulMoveLimits } from "../limits.ts";
import { type Order, orderPath, orderShape, questionKind, questionShape } from "../messages.ts";
import { refusal } from "../refusals.ts";
import { Gate } from "./gate.ts";
import { HostMove, type HostMoveOptions } from "./host-move.ts";
import { passToConsul } from "./pass-to-consul.ts";
import { Redirect } from "./redirect.ts";

const orderTimeoutMs = 2000;

export interface MoveNeeds extends Pick<HostMoveOptions, "registrations" | "flush"> {
  readonly node: string;
  readonly dns: { listenAlso(addressFor: (listener: HostPort) => HostPort): Promise<void> };
  /** The rights of DNS. */
  readonly rights: { readonly known: Rights | undefined };
  /** The hooks of all parts, from the phase `start` on. */
  readonly hooks: readonly AgentHooks[];
}

export function openMove({ options, kernel, clock, log, teardown }: AgentContext, needs: MoveNeeds) {
  const files = new MoveFiles(options.dataDir);
  const settings = files.settings();
  if (!settings) throw lacking(files.paths.settings);
  const consul = following(files, teardown);
  const { http, https, dns } = settings.listeners;
  const listeners = [
    options.http,
    ...(options.plainHttp ?? []),
    options.https?.listen,
    options.dns,
    ...(options.furtherDns ?? []),
  ];
  const spare = [...new Set(listeners.flatMap((each) => each?.port ?? []))];
  const ports = { http: parseListeners([...http, ...https]), dns: parseListeners(dns), spare };
  const redirect = new Redirect({ kernel, clock, files, ports });
  const gate = new Gate({ clock, consul: passToConsul(consul), onBehind: () => move.catchUp() });
  const ofHttp = () => needs.hooks.find((hooks) => hooks.api);
  const final = ({ ip, port }: HostPort) => ({ ip, port: port - spareOffset });
  let hasHttpPorts = false;
  let hasDnsPort = false;
  const move: HostMove = new HostMove({
    clock,
    log,
    files,
    settings,
    servicesDir: options.servicesDir,
    consul,
    gate,
    redirect,
    registrations: needs.registrations,
    flush: needs.flush,
    readOrder: async () => waitInBackground(clock, orderTimeoutMs, readOrder(ofHttp()?.api, needs.node)),
    async copyDefaultToken() {
      if (settings.acl === "off") return;
      const secret = await readDefaultToken(consul());
      if (secret === options.aclToken?.current) return;
      files.write("defaultToken", secret);
      options.aclToken?.set(secret);
      await needs.flush();
    },
    hasConsulsDefaultToken: async () => (await readDefaultToken(consul())) === options.aclToken?.current,
    resolvesAll: () => readsAllNames(needs.rights.known),
    async takePorts() {
      if (!hasHttpPorts) await ofHttp()?.listenAlso?.(final);
      hasHttpPorts = true;
      if (!hasDnsPort) await needs.dns.listenAlso(final);
      hasDnsPort = true;
    },
  });
  teardown.add("move from Consul", () => redirect.close().then(() => move.close()));
  return {
    aroundApi: (handle: ApiHandler) => gate.around(handle),
    async start() {
      redirect.follow(() => move.catchUp());
      move.catchUp();
    },
    awaitsRights: () => !move.isImported,
    status: () => [move.row()],
    answers: {
      [questionKind]: async (json: string) => {
        const question = readMessage(questionShape, json);
        if (!question.isSurvey) return JSON.stringify(await move.report(question));
        throw refusal("move from Consul: the command's server runs 0.10.0; upgrade it");
      },
    },
  };
}

function readsAllNames(rights: Rights | undefined): boolean {
  const reads = (kind: "service" | "node") =>
    rights?.allows(kind, "", "read") === true &&
    (rights.spec.defaultAccess !== "deny" ||
      rights.rules.some((rule) => rule.resource === kind && rule.match === "prefix" && rule.name === "")) &&
    !rights.rules.some(({ resource, access }) => resource === kind && access === "deny");
  return reads("service") && reads("node");
}

/** The agent's own token may not exist in Heddle before the import. */
async function readOrder(api: ApiHandler | undefined, node: string): Promise<Order | undefined> {
  const target = `${orderPath}?node=${encodeURIComponent(node)}`;
  const headers = { "x-consul-token": anonymousSecret };
  const response = await api?.({ method: "GET", target, headers, body: new Uint8Array(0) });
  const isWhole = typeof response?.body === "string" || response?.body instanceof Uint8Array;
  return isWhole ? orderShape.safeParse(parseJson(response.body as string | Uint8Array)).data : undefined;
}

/** Returns the client for the saved access, which a repeated set-up may replace while the agent runs. */
function following(files: MoveFiles, teardown: AgentContext["teardown"]): () => LocalConsul {
  let current: { readonly client: LocalConsul; readonly version: number | undefined } | undefined;
  teardown.add("connections to Consul", () => current?.client.close());
  return () => {
    const version = statSync(files.paths.access, { throwIfNoEntry: false })?.mtimeMs;
    if (current && current.version === version) return current.client;
    const access = files.access();
    if (!access) throw lacking(files.paths.access);
    current = { client: new LocalConsul(access, consulMoveLimits.localTimeoutMs), version };
    return current.client;
  };
}

function lacking(path: string): FabricError {
  return new FabricError("FILES_READ_FAILED", `read ${path}: the file is missing`, { fix: tokenFix });
}
