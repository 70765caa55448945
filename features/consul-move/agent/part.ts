/** The agent's part in a move from Consul. Without `--beside-consul` it loads nothing, and only removes the table of a finished move. */
import { existsSync, readFileSync } from "node:fs";
import {
  agentPart,
  connectionPart,
  dnsPart,
  nodePart,
  registrationsPart,
  rightsPart,
} from "../../../daemon/agent/index.ts";
import { removeTables } from "../../../overlay/index.ts";
import { declared } from "../declared.ts";
import { isFinished, movePaths, replacedUnit } from "../host/places.ts";

export const consulMovePart = agentPart({
  name: "move from Consul",
  declared,
  needs: {
    node: nodePart,
    registrations: registrationsPart,
    connection: connectionPart,
    dns: dnsPart,
    rights: rightsPart,
  },
  async open(context, { node, registrations, connection, dns, rights }) {
    if (!context.options.isBesideConsul)
      return { start: () => removeTables(context.kernel, [declared.tables.redirect]) };
    const { openMove } = await import("./open-move.ts");
    const flush = () => Promise.all([connection.client.flushRegistrations(), rights.own.refresh()]);
    return openMove(context, {
      node: node.name,
      registrations,
      dns,
      flush,
      rights: rights.own,
      hooks: context.parts.hooks,
    });
  },
  purge({ kernel, dataDir }) {
    const paths = movePaths(dataDir);
    const { access, progress, redirect } = paths;
    // After a switch the progress stays too, so that the next start does not take the clients from Consul again.
    const isBeside = existsSync(progress) && readFileSync(progress, "utf8").includes('"stage":"beside"');
    // The settings stay, because the configuration may still name them.
    const files = isFinished(dataDir) ? [] : [redirect, access, ...(isBeside ? [progress] : [])];
    return {
      files,
      async undo(isDryRun) {
        // At once, because the clients reach nothing until then.
        const steps = await removeTables(kernel, [declared.tables.redirect], isDryRun);
        const unit = replacedUnit(dataDir);
        if (!unit) return steps;
        const { isInstalled, restoreUnit } = await import("../host/consul-unit.ts");
        // The move stays finished, unless Consul can return.
        if (isFinished(dataDir)) files.push(isInstalled(unit) ? paths.finished : paths.unit);
        return [...steps, ...(await restoreUnit(unit, isDryRun))];
      },
    };
  },
});
