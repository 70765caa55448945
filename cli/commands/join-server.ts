/**
 * `heddle join TOKEN` with the token of a server: sets up a new machine, or a node, like the machine of `heddle init`. The
 * command itself exchanges the token for an invitation, and the unit's first start joins etcd with it.
 */
import { join as joinPath } from "node:path";
import type { ServerList } from "../../api/index.ts";
import { familyOf, parseIp } from "../../base/addr/index.ts";
import { isFabricError } from "../../base/errors/index.ts";
import { count } from "../../base/text/index.ts";
import { authorityOfToken, fabricOfAuthorities, parseServerToken } from "../../control/index.ts";
import { isWildcard, loadEnlist, printHostPort, readJoinRecord } from "../../daemon/index.ts";
import { readMarker } from "../../store/index.ts";
import { carryOut, hostName, nodeName, type SetupOptions } from "../setup/carry-out.ts";
import { chooseFastPath } from "../setup/fast-path.ts";
import type { JoinWord } from "../setup/join-word.ts";
import { addressNotes, listensOnOneAddress, locationSettings, publicIpIn } from "../setup/location.ts";
import { addressOf, assertPortsFree, localClient, observeMachine } from "../setup/machine.ts";
import { assertSuits, assertUnchanged, isConnected, planServerJoin } from "../setup/plan.ts";
import { listenersOf, memberPortsOf, poolsIn, portsOf } from "../setup/resources.ts";
import { refused } from "../setup/settings.ts";

export async function joinServer({ server, token }: JoinWord, options: SetupOptions): Promise<void> {
  const parsed = parseServerToken(token);
  const machine = await observeMachine("server");
  const { settings, dataDir, certified, status } = machine;
  const file = joinPath(dataDir, "store.sqlite");
  // The first server may have been forgotten, and then joins like any other.
  const command = settings.owner === "init" && readMarker(file) ? "init" : "server";
  assertSuits(command, machine);
  const node = nodeName(machine, options.node);
  assertUnchanged(command, "--node", status?.node ?? certified?.name, node);
  const address = await addressOf(machine, options.advertise, server);
  const ip = listensOnOneAddress(settings, options)
    ? address
    : parseIp(familyOf(address) === 4 ? "0.0.0.0" : "::");
  const { grpc } = listenersOf(settings);
  const setsListener =
    !grpc || ((options.advertise ?? options.publicAddress) !== undefined && !settings.isOperators("grpc"));
  const listen = setsListener ? { ip, port: grpc?.port ?? 8502 } : grpc;
  const fastPath = await chooseFastPath(command, machine, options.fastPath);
  const own = settings.with(command, {
    grpc: setsListener ? printHostPort(listen) : undefined,
    node: node === hostName() && node === nodeName(machine, undefined) ? undefined : node,
    advertise: options.advertise && address,
    ...locationSettings(command, settings, options),
    ...fastPath.settings,
  });
  if (machine.roles.length === 0) await assertPortsFree(command, listenersOf(own));
  else if (!machine.roles.includes("up")) await assertPortsFree(command, { grpc: listen });

  const { enlist, probeAdmission } = await loadEnlist();
  const join = { servers: [server], token };
  const place = {
    dataDir,
    store: `sqlite:${file}`,
    node,
    address: isWildcard(listen) ? address : listen.ip,
    grpc: listen,
    publicIp: publicIpIn(own),
  };
  const record = readJoinRecord(dataDir);
  // A server that works needs no token, so the command can be repeated with one that has expired.
  const isWorking = machine.hasStore && isConnected(status);
  const fabric =
    record.tokenId === parsed.id
      ? undefined
      : await probeAdmission(place, join).catch((error: unknown) => {
          if (!isWorking || !isFabricError(error)) throw error;
          if (!/^(?:CONTROL_TOKEN|ETCD_CHANGE)_REFUSED$/.test(error.code)) throw error;
        });
  if (fabric && certified && certified.fabric !== fabricOfAuthorities(await authorityOfToken(server, parsed)))
    throw refused(command, `this machine is node ${node} of another fabric; use a token of its own fabric`);
  // A run that was killed after the admission has left the fabric's settings in the record.
  const { datacenter, acl } = fabric ?? record.pending ?? {};
  const isSet = datacenter === (settings.value("datacenter") ?? "dc1");
  const desired = own.with(command, { acl, datacenter: isSet ? undefined : datacenter });
  await carryOut(
    {
      machine,
      desired,
      changes: planServerJoin(command, machine, desired, fabric !== undefined),
      uses: [...portsOf(desired), ...memberPortsOf(), ...poolsIn(status)],
      notes: [
        ...addressNotes("Other machines", desired, address),
        "The servers keep the store in an etcd that they run. The first server moves it there when the second one joins.",
        ...fastPath.notes,
      ],
      apply: {
        admission: () => enlist({ ...place, datacenter: datacenter ?? "dc1", ...(acl && { acl }) }, join),
      },
      async conclude(ready) {
        const list = await localClient(machine.runDir, "server")
          .json<ServerList>("GET", "/v1/heddle/servers")
          .catch(() => undefined);
        return {
          fields: { server },
          text: `Node ${ready.node} runs a server of the fabric. ${redundancyOf(list)}`,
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
