/** `/v1/operator/autopilot/configuration`: stored and returned, but without effect, because Heddle runs no Raft. */
import { type AutopilotSettings, formatGoDuration, parseGoDuration } from "../../../registry/index.ts";
import type { SelfInfo } from "../../agent/agent-backend.ts";
import { assertDatacenter } from "../../blocking/read-mode.ts";
import { BodyFields } from "../../http/body-fields.ts";
import { badRequest } from "../../http/query.ts";
import { type Call, json, type Route } from "../../http/route.ts";

export function autopilotRoute(autopilot: AutopilotSettings, { datacenter }: SelfInfo): Route {
  const read = async (call: Call) => {
    call.rights().assertConsulOperator("read");
    assertDatacenter(call.query, datacenter);
    const {
      settings = readSettings(BodyFields.of({}, "")),
      createIndex,
      modifyIndex,
    } = await autopilot.read();
    return json(call, { ...settings, CreateIndex: createIndex, ModifyIndex: modifyIndex });
  };
  const write = async (call: Call) => {
    call.rights().assertConsulOperator("write");
    assertDatacenter(call.query, datacenter);
    const cas = call.query.uint("cas", "Error parsing cas value");
    const settings = readSettings(BodyFields.parse(call.request.body));
    return json(call, await autopilot.write(settings, cas === undefined ? undefined : Number(cas)));
  };
  return { path: "/v1/operator/autopilot/configuration", methods: { GET: read, PUT: write } };
}

/** Absent fields get Consul's defaults. @throws API_BAD_REQUEST */
function readSettings(body: BodyFields) {
  const duration = (name: string, absent: string) => {
    const ms = parseGoDuration(body.text(name.toLowerCase()) ?? absent);
    if (ms === undefined) throw badRequest(`Invalid ${name}: expected a duration such as "${absent}"`);
    return formatGoDuration(ms);
  };
  const count = (name: string, absent: number) => {
    const value = Number(body.uint(name.toLowerCase()) ?? absent);
    if (!Number.isSafeInteger(value)) throw badRequest(`Invalid ${name}: the number is too large`);
    return value;
  };
  return {
    CleanupDeadServers: body.boolean("cleanupdeadservers") ?? true,
    LastContactThreshold: duration("LastContactThreshold", "200ms"),
    MaxTrailingLogs: count("MaxTrailingLogs", 250),
    MinQuorum: count("MinQuorum", 0),
    ServerStabilizationTime: duration("ServerStabilizationTime", "10s"),
    RedundancyZoneTag: body.text("redundancyzonetag") ?? "",
    DisableUpgradeMigration: body.boolean("disableupgrademigration") ?? false,
    UpgradeVersionTag: body.text("upgradeversiontag") ?? "",
  };
}
