/**
 * The services of this node: the registrations of its workloads and of definition files, their checks, and the backend
 * of the API's agent routes. A registration is confirmed only after it is in the journal and its checks are accepted. If this node refuses
 * a check, the registration stays unchanged.
 */

import { type AgentBackend, type ApiHandler, type ComponentStatus, problemRows } from "../../../api/index.ts";
import type { Clock } from "../../../base/clock/index.ts";
import { FabricError, faultOf, messageOf } from "../../../base/errors/index.ts";
import {
  type Check,
  type CheckDefinition,
  type ContainerExec,
  HealthRunner,
  healthLimits,
  type StatusSink,
} from "../../../health/index.ts";
import { AgentState, type RegisteredCheck } from "../../../registry/index.ts";
import type { Store } from "../../../store/index.ts";
import { CheckLog } from "../../process/check-log.ts";
import type { ProcessLimits } from "../../process/limits.ts";
import type { Log } from "../../process/log.ts";
import { aliasSource } from "./aliases.ts";
import { defendedRegistrations } from "./defended-registrations.ts";
import { DefinitionFolder } from "./definition-folder.ts";
import type { Subject } from "./plan-definitions.ts";

export interface RegistrationsOptions {
  readonly limits?: ProcessLimits["registrations"];
  readonly node: string;
  /** The agent's journal. */
  readonly store: Store;
  readonly clock: Clock;
  /** Uniform in [0, 1): spreads the first runs of checks. */
  readonly random?: () => number;
  readonly enableScripts: boolean;
  /** Allows the scripts of definition files only. */
  readonly enableLocalScripts?: boolean | undefined;
  readonly scriptUser?: string | undefined;
  /** Folder with definition files. */
  readonly servicesDir?: string;
  /** The namespace that counts as `default` in those files. */
  readonly consulNamespace?: string | undefined;
  /** The API, from which alias checks get the status of other nodes. */
  readonly ask: ApiHandler;
  /** The container engine of this node. */
  readonly exec?: ContainerExec;
  readonly log: Log;
}

export interface Registrations {
  readonly state: AgentState;
  readonly backend: AgentBackend;
  /** Records the result of sending the registrations to a server, for the status. */
  readonly onSynced: (failure: FabricError | undefined) => void;
  readonly onRefused: (refused: ReadonlyMap<string, FabricError>) => void;
  /** Returns the services that the server has left out of the catalog, by ID. */
  readonly refused: () => ReadonlyMap<string, FabricError>;
  /** Returns the definition file of a registration, if it has one. */
  readonly fileOf: (subject: Subject) => string | undefined;
  /** Throws if this node would refuse a client's check. */
  readonly assertAccepts: (check: Check) => void;
  components(): readonly ComponentStatus[];
  close(): Promise<void>;
}

export async function openRegistrations(options: RegistrationsOptions): Promise<Registrations> {
  const { node, store, clock, random = Math.random, enableScripts, servicesDir, ask, exec, log } = options;
  const { limits = {}, consulNamespace } = options;
  const state = await AgentState.open({
    limits,
    store,
    node,
    clock,
    onJournalError: (error) => log.error({ error }, "write the status of a check to the journal"),
  });
  for (const { summary } of unusableComponents(state)) log.error({}, summary);
  const sink: StatusSink = {
    report: (checkId, status, output) => state.setStatus(checkId, status, output),
    deregister: (serviceId) => {
      log.warn({ serviceId }, "deregistered a service that was critical for too long");
      state
        .deregisterService(serviceId)
        .catch((error: unknown) => log.error({ error, serviceId }, "deregister service"));
    },
  };
  const runner = new HealthRunner({
    clock,
    random,
    sink,
    enableScripts,
    enableLocalScripts: options.enableLocalScripts,
    // The owner of the definition files chooses their programs, and must not become root by that.
    scriptUser() {
      const user = options.scriptUser ?? files?.ownerUid?.toString();
      return !user || ["root", "0", String(process.getuid?.())].includes(user) ? undefined : user;
    },
    // Stored checks keep running after the limit was lowered; the state refuses new ones.
    limits: { checksMax: Math.max(limits.checksMax ?? healthLimits.checksMax, state.checks().length) },
    aliases: aliasSource({ node, state, clock, ask }),
    ...(exec && { exec }),
  });
  const files: DefinitionFolder | undefined =
    servicesDir === undefined
      ? undefined
      : await DefinitionFolder.load({
          folder: servicesDir,
          consulNamespace,
          registrations: agentBackend(state, runner, { isFromFile: true }),
          store,
          clock,
          limits,
          log,
        });
  const start = ({ record, definition, ttlFromMs }: RegisteredCheck, isResumed = false) => {
    const { id, serviceId, status } = record;
    // The journal may hold a script that a client has registered under earlier settings.
    const isFromFile = files?.fileOf(`check ${id}`) !== undefined;
    const check = { ...definition, id, serviceId, status, isFromFile };
    // Prevents a negative time after the wall clock was set back.
    const setAgoMs = ttlFromMs === undefined ? 0 : Math.max(0, clock.wallMs() - ttlFromMs);
    try {
      runner.put(check, isResumed ? { setAgoMs, output: record.output } : undefined);
    } catch (error) {
      log.warn({ error, check: id }, "check cannot run, and is critical");
      runner.remove(id);
      state.setStatus(id, "critical", messageOf(error));
    }
  };
  for (const check of state.checks()) start(check, true);
  const stopLogging = logChecks(state, new CheckLog(log, clock));
  const unsubscribe = state.onChange(({ started, stopped, sync }) => {
    for (const { id } of sync.services) log.debug({ service: id }, "service registered");
    for (const id of sync.removedServices ?? []) log.debug({ service: id }, "service deregistered");
    for (const { id, status } of sync.checks) log.debug({ check: id, status }, "check updated");
    for (const id of stopped) runner.remove(id);
    for (const check of started) start(check);
  });
  const own = agentBackend(state, runner, { isFromFile: false });
  await files?.start();
  let syncFailure: FabricError | undefined;
  let refused: ReadonlyMap<string, FabricError> = new Map();
  return {
    state,
    backend: files ? defendedRegistrations(own, files) : own,
    onSynced: (failure) => {
      syncFailure = failure;
    },
    onRefused: (current) => {
      refused = current;
    },
    refused: () => refused,
    fileOf: (subject) => files?.fileOf(subject),
    assertAccepts: (check) => runner.assertAccepts(check),
    components: () => [
      ...syncComponents(syncFailure, refused),
      ...unusableComponents(state),
      ...(files?.components() ?? []),
    ],
    close: async () => {
      await files?.close();
      unsubscribe();
      stopLogging();
      await runner.close();
    },
  };
}

/** Every kind of check reports through the state. Returns a function that stops the logging. */
function logChecks(state: AgentState, checkLog: CheckLog): () => void {
  const known = new Map(state.checks().map(({ record }) => [record.id, record]));
  const unsubscribe = state.onChange(({ sync, stopped }) => {
    for (const id of stopped) {
      checkLog.note(known.get(id), undefined);
      known.delete(id);
    }
    for (const check of sync.checks) {
      checkLog.note(known.get(check.id), check);
      known.set(check.id, check);
    }
  });
  return () => {
    unsubscribe();
    checkLog.close();
  };
}

/** Nothing if the whole journal was restored. */
function unusableComponents({ unusable }: AgentState): readonly ComponentStatus[] {
  const services = [...unusable.services];
  const checks = [...unusable.checks];
  if (services.length + checks.length === 0) return [];
  const facts = { kind: "journal", services, checks } as const;
  return problemRows("registrations", [{ code: "registration-unusable", facts }], { services, checks });
}

/** Nothing unless the last attempt to send the registrations to a server has failed, or the server has left a service out. */
function syncComponents(
  failure: FabricError | undefined,
  refused: ReadonlyMap<string, FabricError>,
): readonly ComponentStatus[] {
  const error = failure ?? refused.values().next().value;
  if (!error) return [];
  const facts = { kind: failure ? "unsent" : "refused", services: refused.size, ...faultOf(error) } as const;
  return problemRows("catalog-sync", [{ code: "catalog-not-synced", facts }], { code: error.code });
}

function agentBackend(
  state: AgentState,
  runner: HealthRunner,
  source: { readonly isFromFile: boolean },
): AgentBackend {
  const accept = (check: CheckDefinition, serviceId: string, onFlaw?: (error: Error) => void) =>
    runner.assertAccepts(
      { ...check, id: check.id || check.name || `service:${serviceId}`, serviceId, ...source },
      onFlaw,
    );
  return {
    services: () => state.services(),
    service: (id) => state.service(id),
    checks: () => state.checks().map(({ record }) => record),
    check: (id) => state.check(id)?.record,
    checksOf: (serviceId) => state.checksOf(serviceId).map(({ record }) => record),
    onChange: (listener) => state.onChange(() => listener()),
    async registerService(definition, { replaceChecks, onFlawedCheck }) {
      for (const check of definition.checks ?? [])
        accept(check, definition.id ?? definition.name, onFlawedCheck);
      await state.registerService(definition, replaceChecks);
    },
    deregisterService: (id) => state.deregisterService(id),
    async registerCheck(definition, serviceId, options) {
      accept(definition, serviceId, options?.onFlawedCheck);
      await state.registerCheck(definition, serviceId);
    },
    deregisterCheck: (id) => state.deregisterCheck(id),
    async setCheck(id, status, output) {
      if (!state.check(id)) {
        throw new FabricError(
          "REGISTRY_CHECK_NOT_FOUND",
          `set check "${id}": no such check on this agent; list them with /v1/agent/checks`,
          {
            details: { id },
          },
        );
      }
      runner.setTtl(id, status, output);
      state.renewTtl(id);
    },
  };
}
