/**
 * `heddle join TOKEN` with the token of a server: sets up a new machine, or a node, like the machine of `heddle init`. The
 * command itself exchanges the token for an invitation, and the unit's first start joins etcd with it.
 */
import { join as joinPath } from "node:path";
import type { ServerList } from "../../api/index.ts";
import { isFabricError } from "../../base/errors/index.ts";
import { count } from "../../base/text/index.ts";
import { fabricOfAuthorities, firstTrustedServer, parseServerToken } from "../../control/index.ts";
import {
  hostAddresses,
  isWildcard,
  loadEnlist,
  printHostPort,
  readJoinRecord,
  supportedListener,
} from "../../daemon/index.ts";
import { readMarker } from "../../store/index.ts";
import { besideConsul } from "../setup/beside-consul.ts";
import { carryOut, hostName, nodeName, type SetupOptions } from "../setup/carry-out.ts";
import { assertCanEncrypt } from "../setup/encryption.ts";
import { chooseFastPath } from "../setup/fast-path.ts";
import type { JoinWord } from "../setup/join-word.ts";
import { LineServers } from "../setup/line-servers.ts";
import { addressNotes, listenIp, locationSettings, publicIpIn } from "../setup/location.ts";
import { addressOf, assertPortsFree, localClient, observeMachine } from "../setup/machine.ts";
import { assertSuits, assertUnchanged, isConnected, planServerJoin } from "../setup/plan.ts";
import { listenersOf, memberPortsOf, poolsIn, portsOf } from "../setup/resources.ts";
import { refused } from "../setup/settings.ts";
import { lonelyTemplateNotes } from "../template-notes.ts";

export async function joinServer({ servers, token }: JoinWord, given: SetupOptions): Promise<void> {
  const parsed = parseServerToken(token);
  const [server] = servers;
  const machine = await observeMachine("server");
  const { settings, dataDir, certified, status } = machine;
  const file = joinPath(dataDir, "store.sqlite");
  // The first server may have been forgotten, and then joins like any other.
  const command = settings.owner === "init" && readMarker(file) ? "init" : "server";
  assertSuits(command, machine);
  const consul = await besideConsul(command, machine, given);
  const { options } = consul;
  const node = nodeName(machine, options.node);
  assertUnchanged(command, "--node", status?.node ?? certified?.name, node);
  const address = await addressOf(machine, options.advertise, server);
  const { grpc } = listenersOf(settings);
  const ip = listenIp(settings, options, address, grpc?.ip);
  const setsListener =
    !grpc || ((options.advertise ?? options.publicAddress) !== undefined && !settings.isOperators("grpc"));
  const listen = await supportedListener(
    setsListener ? { ip, port: grpc?.port ?? consul.controlPort } : grpc,
  );
  const fastPath = await chooseFastPath(command, machine, options.fastPath);
  const own = settings.with(command, {
    grpc: setsListener ? printHostPort(listen) : undefined,
    node: node === hostName() && node === nodeName(machine, undefined) ? undefined : node,
    advertise: options.advertise && address,
    ...locationSettings(command, settings, options),
    ...fastPath.settings,
    ...consul.settings,
  });
  if (machine.roles.length === 0) await assertPortsFree(command, listenersOf(own));
  else if (!machine.roles.includes("up")) await assertPortsFree(command, { grpc: listen });

  const { enlist, probeAdmission } = await loadEnlist();
  const record = readJoinRecord(dataDir);
  const isAdmitted = record.tokenId === parsed.id;
  const line = new LineServers(servers, {
    ownAddresses: hostAddresses,
    firstTrusted: (addresses, failed) => firstTrustedServer(addresses, parsed, failed),
  });
  const found = isAdmitted ? undefined : await line.find();
  const join = { servers: [...new Set([found?.server ?? server, ...servers])], token };
  const place = {
    dataDir,
    store: `sqlite:${file}`,
    node,
    address: isWildcard(listen) ? address : listen.ip,
    grpc: listen,
    publicIp: publicIpIn(own),
  };
  // A server that works needs no token, so the command can be repeated with one that has expired.
  const isWorking = machine.hasStore && isConnected(status);
  const fabric = isAdmitted
    ? undefined
    : await probeAdmission(place, join).catch((error: unknown) => {
        if (!isWorking || !isFabricError(error)) throw error;
        if (!/^(?:CONTROL_TOKEN|ETCD_CHANGE)_REFUSED$/.test(error.code)) throw error;
      });
  if (!certified) await assertCanEncrypt(found, address, own);
  if (fabric && found && certified && certified.fabric !== fabricOfAuthorities(found.authority))
    throw refused(command, `this machine is node ${node} of another fabric; use a token of its own fabric`);
  // A run that was killed after the admission has left the fabric's settings in the record.
  const { datacenter, acl } = fabric ?? record.pending ?? {};
  consul.assertFits({ datacenter, acl });
  const isSet = datacenter === (settings.value("datacenter") ?? "dc1");
  const desired = own.with(command, { acl, datacenter: isSet ? undefined : datacenter });
  await carryOut(
    {
      machine,
      desired,
      changes: [...consul.changes, ...planServerJoin(command, machine, desired, fabric !== undefined)],
      uses: [...portsOf(desired), ...memberPortsOf(), ...poolsIn(status)],
      notes: [
        ...addressNotes("Other machines", desired, address),
        "The servers keep the store in an etcd that they run. The first server moves it there when the second one joins.",
        ...fastPath.notes,
        ...consul.notes,
      ],
      apply: {
        consul: consul.save,
        admission: () => enlist({ ...place, datacenter: datacenter ?? "dc1", ...(acl && { acl }) }, join),
      },
      async conclude(ready) {
        const list = await localClient(machine.runDir, "server")
          .json<ServerList>("GET", "/v1/heddle/servers")
          .catch(() => undefined);
        return {
          fields: { server: join.servers[0] },
          text: [
            `Node ${ready.node} runs a server of the fabric. ${redundancyOf(list)}`,
            ...lonelyTemplateNotes(list),
          ].join("\n"),
        };
      },
    },
    options,
  );
}

function redundancyOf(list: ServerList | undefined): string {
  if (list && list.servers.length < 3)
    return "The fabric survives the loss of a machine once it has three servers; `heddle server ls` lists them.";
  if (!list?.lossesSurvived)
    return "`heddle server ls` shows when the fabric survives the loss of a machine.";
  return `The fabric has ${list.servers.length} servers, and survives the loss of ${count(list.lossesSurvived, "machine")}.`;
}
