/**
 * The command line. Each command has a definition in `definitions/` and a module in `commands/`. The module is loaded only when
 * the command runs, so that `heddle kv get` does not load the daemon.
 */

import type { Command } from "commander";
import { defineAcl } from "./definitions/acl.ts";
import { defineBgp } from "./definitions/bgp.ts";
import { defineCa } from "./definitions/ca.ts";
import { defineCheck } from "./definitions/check.ts";
import { defineCni } from "./definitions/cni.ts";
import { defineConsul } from "./definitions/consul.ts";
import { defineDeclaration } from "./definitions/declaration.ts";
import { defineDns } from "./definitions/dns.ts";
import { defineDocker } from "./definitions/docker.ts";
import { defineDoctor } from "./definitions/doctor.ts";
import { defineEncryption } from "./definitions/encryption.ts";
import { defineEvent } from "./definitions/event.ts";
import { defineFlows } from "./definitions/flows.ts";
import { defineForget } from "./definitions/forget.ts";
import { helpLayout } from "./definitions/help.ts";
import { defineIpam } from "./definitions/ipam.ts";
import { defineKubernetes } from "./definitions/kubernetes.ts";
import { defineKv } from "./definitions/kv.ts";
import { defineLease } from "./definitions/lease.ts";
import { defineExport, defineLink } from "./definitions/link.ts";
import { defineLock } from "./definitions/lock.ts";
import { defineNetavark } from "./definitions/netavark.ts";
import { defineNetwork } from "./definitions/network.ts";
import { defineNode } from "./definitions/node.ts";
import { definePeer } from "./definitions/peer.ts";
import { definePolicy } from "./definitions/policy.ts";
import { defineRecover } from "./definitions/recover.ts";
import { defineRender } from "./definitions/render.ts";
import { defineRoute } from "./definitions/route.ts";
import { defineService } from "./definitions/service.ts";
import { defineSetup } from "./definitions/setup.ts";
import { defineSnapshot } from "./definitions/snapshot.ts";
import { defineStatus } from "./definitions/status.ts";
import { defineTenant } from "./definitions/tenant.ts";
import { defineToken } from "./definitions/token.ts";
import { defineTrace } from "./definitions/trace.ts";
import { defineUpgrade } from "./definitions/upgrade.ts";
import { defineVersion } from "./definitions/version.ts";
import { defineWait } from "./definitions/wait.ts";
import { defineWatch } from "./definitions/watch.ts";
import { epilog, firstHelp } from "./first-help.ts";
import { type Definition, processCommands, processDefinitions, programWith } from "./root-command.ts";

/** In the order of the reference and the manual page. */
const definitions: readonly Definition[] = [
  defineSetup,
  ...processDefinitions,
  defineConsul,
  defineStatus,
  defineDoctor,
  defineTrace,
  defineFlows,
  defineDns,
  defineNetwork,
  definePolicy,
  defineEncryption,
  defineIpam,
  definePeer,
  defineRoute,
  defineBgp,
  defineService,
  defineCheck,
  defineKv,
  defineRender,
  defineWatch,
  defineLock,
  defineEvent,
  defineDeclaration,
  defineWait,
  defineNode,
  defineForget,
  defineLease,
  defineTenant,
  defineToken,
  defineAcl,
  defineCa,
  defineSnapshot,
  defineRecover,
  defineUpgrade,
  defineLink,
  defineExport,
  defineDocker,
  defineCni,
  defineNetavark,
  defineKubernetes,
  defineVersion,
];

/** Commands whose definition is not named after them. */
const sharedDefinitions: readonly (readonly [readonly string[], readonly Definition[]])[] = [
  [processCommands, processDefinitions],
  [["init", "join"], [defineSetup]],
  [["plan", "apply", "set"], [defineDeclaration]],
  [["explain"], [defineDns]],
];

/** Returns every command with its options; nothing runs yet. */
export function createProgram(): Command {
  // The subcommands have already inherited the plain layout.
  return programWith(definitions)
    .addHelpText("after", epilog)
    .configureHelp({ ...helpLayout, formatHelp: firstHelp });
}

/**
 * Returns a program with only the command `first`, for example that of `defineKv` for `kv`; for any other word, all commands.
 * Defining all of them takes longer than most commands run.
 */
export function createProgramFor(first: string): Command {
  const shared = sharedDefinitions.find(([commands]) => commands.includes(first))?.[1];
  const program = programWith(
    shared ?? definitions.filter(({ name }) => name.toLowerCase() === `define${first}`),
  );
  return program.commands.some((command) => command.name() === first) ? program : createProgram();
}
