/** The tutorial for the move from Consul works as it is written, with a real Consul under systemd and the real packages. */
import { randomUUID } from "node:crypto";
import { expect, test } from "vitest";
import type { ProcessStatus } from "../../api/index.ts";
import { waitFor } from "../lab/command.ts";
import type { PackagedHost } from "../lab/packaged-hosts.ts";
import {
  addressesOfWeb,
  askConsulPort,
  consul,
  dependencies,
  rulesAtConsulStart,
  startConsulService,
  startDependants,
} from "../manual/consul-service.ts";
import { type Interlude, Reader } from "../manual/reader.ts";

const path = "tutorials/from-consul.md";
const table = "table inet heddle_consul";
const noRow = "the status has no row for the move";
const testMs = 1_200_000;
const override = "etc/systemd/system/consul.service.d/override.conf";
/** A host that has booted needs some time for its etcd and its peers. */
const settleMs = 120_000;

function serversOf(machine: Parameters<Interlude>[0]) {
  return [machine("host1"), machine("host2"), machine("host3")] as const;
}

function answering(machine: PackagedHost): string {
  return JSON.parse(askConsulPort(machine, "GET /v1/agent/self")).Config.HeddleVersion ? "Heddle" : "Consul";
}

/** Waits until the status and the doctor find nothing, and clients get the key and the services of the whole site. */
async function expectClean(
  machines: readonly PackagedHost[],
  row: RegExp | string,
  color: string,
  site = machines,
): Promise<void> {
  const addresses = site.map(({ host }) => host.address).toSorted();
  for (const machine of machines) {
    const isClean = () => {
      const { components }: ProcessStatus = JSON.parse(machine.sh("heddle status --json"));
      const problems = components.filter(({ state }) => state !== "ok");
      if (problems.length > 0) throw new Error(JSON.stringify(problems));
      expect(components.find(({ name }) => name === "consul")?.summary ?? noRow).toMatch(row);
      expect(JSON.parse(machine.sh("heddle doctor --json"))).toMatchObject({ obstacles: [], degraded: [] });
      expect(addressesOfWeb(machine)).toEqual(addresses);
      expect(consul(machine, "kv get color")).toBe(color);
      return true;
    };
    await waitFor(`${machine.host.name} to be clean`, isClean, settleMs);
  }
}

/** Returns the state of Consul's unit and of those that depend on it. It changes if one of them stops or restarts. */
function unitsOf(machine: PackagedHost): string {
  return machine.sh(`systemctl show -p Id,ActiveState,InvocationID consul ${dependencies.join(" ")}`);
}

const runsConsul = (machine: PackagedHost) =>
  machine.sh("cat /proc/[0-9]*/comm || true").split("\n").includes("consul");
const unitFiles = (machine: PackagedHost) => machine.sh("find /etc/systemd/system | sort");
let beforeFinish: { readonly units: readonly string[]; readonly files: string };

/** Returns the output of a command line that must fail. */
function refusalOf(machine: PackagedHost, line: string): string {
  const { status, stdout } = machine.tryRun(["sh", "-c", `${line} 2>&1`], { timeoutMs: 200_000 });
  expect(status, `${line}\n${stdout}`).not.toBe(0);
  return stdout;
}

const startsThreeServers: Interlude = async (machine) => {
  await startConsulService(serversOf(machine));
  consul(machine("host1"), "kv put color blue");
  const byHand = "cp /usr/lib/systemd/system/consul.service /etc/systemd/system";
  machine("host3").write(override, "[Service]\nRestart=always\nExecStopPost=/bin/false\n");
  machine("host3").sh(`${byHand}; systemctl daemon-reload`);
  serversOf(machine).forEach(startDependants);
};

const leavesConsulItsClients: Interlude = async (machine) => {
  await expectClean(serversOf(machine), /Consul is the authority.*import --dry-run/, "blue");
  expect(serversOf(machine).map(answering)).toEqual(["Consul", "Consul", "Consul"]);
};

const hasImported: Interlude = async (machine) => {
  consul(machine("host2"), "kv put color green");
  await expectClean(serversOf(machine), /Consul is the authority.*consul switch/, "green");
};

const staysOnHeddle: Interlude = async (machine, reboot) => {
  const servers = serversOf(machine);
  const [host1, host2, host3] = servers;
  const row = /Heddle is the authority.*consul finish/;
  await expectClean(servers, row, "green");
  consul(host3, "kv put color red");

  for (const line of ["heddle down --purge", "apt purge -y heddle"]) {
    expect(refusalOf(host2, line)).toContain("switch --back");
    expect(host2.property("heddle", "ActiveState"), line).toBe("active");
    expect(answering(host2), line).toBe("Heddle");
  }
  await reboot(host2);
  expect(host2.sh(`cat ${rulesAtConsulStart}`)).toContain(table);
  await expectClean(servers, row, "red");

  host3.write(
    "etc/systemd/system/heddle.service.d/broken.conf",
    "[Service]\nExecStartPre=/bin/false\nRestart=no\n",
  );
  await reboot(host3);
  expect(host3.property("heddle", "ActiveState")).toBe("failed");
  expect(host3.sh(`cat ${rulesAtConsulStart}`)).toContain(table);
  await waitFor("Consul to listen", () => host3.sh("ss -Hltnp sport = 8500").includes('"consul"'));
  expect(() => answering(host3)).toThrow("Failed to connect");
  expect(() => addressesOfWeb(host3)).toThrow();
  host3.sh("rm -r /etc/systemd/system/heddle.service.d; systemctl daemon-reload; systemctl start heddle");
  await expectClean(servers, row, "red");
  expect(host1.sh("heddle consul switch --back --dry-run")).toMatch(
    /also stops BindsTo.*PartOf.*Requires.*Requisite/,
  );
  expect(refusalOf(host1, "heddle consul finish")).toMatch(/kill Consul.*must reload it.*CLI_NOT_CONFIRMED/s);
  beforeFinish = { units: servers.map(unitsOf), files: unitFiles(host3) };
  expect(beforeFinish.units.join()).not.toMatch(/ActiveState=(?!active)/);
};

const hasConsulsPlace: Interlude = async (machine, reboot) => {
  const servers = serversOf(machine);
  const [host1, host2, host3] = servers;
  await expectClean(servers, /the move is finished/, "red");
  // The scripts of Consul's package do this at an upgrade, and at its removal.
  host1.sh("systemctl daemon-reload; systemctl try-restart consul || true; systemctl reload consul");
  host2.sh("systemctl --no-reload disable consul; systemctl stop consul || true; userdel consul");
  host2.sh("rm /usr/lib/systemd/system/consul.service /etc/consul.d/consul.hcl; systemctl daemon-reload");
  expect(servers.map(unitsOf)).toEqual(beforeFinish.units);
  expect(servers.filter(runsConsul)).toEqual([]);

  await Promise.all(servers.map(reboot));
  await expectClean(servers, noRow, "red");
  for (const host of servers) {
    expect(runsConsul(host)).toBe(false);
    expect(unitsOf(host)).not.toMatch(/ActiveState=(?!active)/);
    for (const name of dependencies) expect(host.sh(`cat /run/${name}.saw`), name).toContain('"heddle"');
    for (const listener of ["-t sport = 8600", "-u sport = 8600"])
      expect(host.sh(`ss -Hlnp ${listener}`)).toContain('"heddle"');
    expect(host.sh("ss -Hltun")).not.toMatch(/:18[56]00\b/);
    expect(host.sh("nft list tables")).not.toContain(table);
  }

  host3.sh("heddle down --purge; systemctl restart consul");
  expect(unitFiles(host3)).toBe(beforeFinish.files);
  await waitFor("Consul to listen", () => host3.sh("ss -Hltnp sport = 8500").includes('"consul"'));
  expect(refusalOf(host3, "heddle up")).toMatch(/given this host back to Consul.*delete .*progress.json/s);
  host3.sh("rm /var/lib/heddle/consul/progress.json; systemctl start heddle");
  await waitFor("Heddle to take Consul's place again", () => answering(host3) === "Heddle", settleMs);
  expect(runsConsul(host3)).toBe(false);

  // This host has no Consul to return to.
  host2.sh("heddle down --purge; systemctl start heddle");
  await waitFor("Heddle on Consul's port", () => answering(host2) === "Heddle", settleMs);
  expect(host2.sh("ss -Hltun")).not.toMatch(/:18[56]00\b/);
};

test(
  "the commands of from-consul.md move three servers with the units that depend on Consul, and neither a purge nor a reboot leads back to Consul",
  () => {
    const before = { "Copy the data": leavesConsulItsClients, Switch: hasImported, Finish: staysOnHeddle };
    return new Reader().follow([startsThreeServers, { path, before }, hasConsulsPlace]);
  },
  testMs,
);

/** Ends the page before the switch, and makes host2 the only other host, with the line and the token for client agents. */
function withOneClient(text: string): string {
  const secret = randomUUID();
  const asClient = (/```sh\n# on host2\n.*?```/s.exec(text)?.[0] ?? "")
    .replace("$(cat consul.token)", secret)
    .replace("heddle1-server.", "heddle1.")
    .replace(
      "export CONSUL_HTTP_TOKEN",
      (next) =>
        `${next}=$(cat consul.token)\nheddle join heddle1.… --beside-consul  # fails\n#> …reads Consul's ACLs…\n${next}`,
    );
  return text
    .slice(0, text.indexOf("## Switch\n"))
    .replaceAll(/```sh\n# on host[23]\n.*?```/gs, "")
    .replace(
      /(-policy-name heddle-move)\n```/,
      (_all, option) => `${option} -secret ${secret}\n\`\`\`\n\n${asClient}`,
    );
}

test(
  "before the switch, a client joins with a narrow token, and a purge leaves Consul as it was",
  () => {
    const starts: Interlude = async (machine) => {
      await startConsulService([machine("host1")], [machine("host2")]);
      consul(machine("host1"), "kv put color blue");
    };
    const purges: Interlude = async (machine) => {
      const server = machine("host1");
      const client = machine("host2");
      await expectClean([server, client], /Consul is the authority/, "blue");
      for (const [host, line] of [
        [client, "apt purge -y heddle"],
        [server, "heddle down --purge"],
      ] as const) {
        expect(host.sh("nft list tables")).toContain(table);
        host.sh(line);
        expect(host.sh("nft list tables"), line).not.toContain(table);
        host.sh("test ! -e /var/lib/heddle/consul/access.json");
        expect(answering(host)).toBe("Consul");
        expect(addressesOfWeb(host)).toHaveLength(2);
      }
    };
    return new Reader().follow([starts, { path, adapt: withOneClient }, purges]);
  },
  testMs,
);

test(
  "the finish replaces a unit that starts Consul outside of itself, and a stopped one with another name",
  () => {
    const starts: Interlude = async (machine) => {
      const server = machine("host1");
      const client = machine("host2");
      await startConsulService([server], [client]);
      // Like `docker run`, the unit's process only waits for one in a scope.
      const line = "systemd-run --scope --uid=consul consul agent -config-dir=/etc/consul.d; exit 1";
      server.write(
        override,
        `[Service]\nType=simple\nUser=\nGroup=\nRestart=always\nExecStart=\nExecStart=/bin/sh -c '${line}'\n`,
      );
      server.sh("systemctl stop consul; systemctl daemon-reload; systemctl start consul");
      await waitFor("Consul", () => consul(server, "kv put color blue"), settleMs);
      client.sh("cp /usr/lib/systemd/system/consul.service /etc/systemd/system/client.service");
      client.sh("systemctl disable --now consul; systemctl enable --now client");
      await waitFor("both hosts in DNS", () => addressesOfWeb(client).length === 2, settleMs);
      startDependants(server);
    };
    const finishes: Interlude = async (machine) => {
      const server = machine("host1");
      const client = machine("host2");
      expect(server.sh("heddle consul switch")).toMatch(/on host1: .*also stops BindsTo/);
      const units = unitsOf(server);
      // Like `docker run -d`, a oneshot unit leaves Consul to an engine, which would start it again.
      const once = "etc/systemd/system/client.service.d/once.conf";
      const line =
        "systemd-run --unit=engine --uid=consul sh -c 'consul agent -config-dir=/etc/consul.d; true'";
      client.sh("systemctl stop client");
      client.write(
        once,
        `[Service]\nType=oneshot\nRemainAfterExit=yes\nRestart=no\nUser=\nGroup=\nExecStart=\nExecStart=/usr/bin/${line}\n`,
      );
      client.sh("systemctl daemon-reload; systemctl start client");
      await waitFor("Consul to listen", () => client.sh("ss -Hltnp sport = 8500").includes('"consul"'));
      expect(refusalOf(server, "heddle consul finish --yes")).toContain(
        "on host2: Consul has no systemd unit",
      );
      client.sh(`systemctl stop engine client; rm /${once}; systemctl daemon-reload`);
      server.sh("heddle consul finish --yes");
      await expectClean([server, client], /the move is finished/, "blue");
      expect([runsConsul(server), unitsOf(server)]).toEqual([false, units]);
      expect(unitFiles(client).match(/[^/]+(?=.d\/zz-heddle)/g)).toEqual(["client.service"]);
    };
    return new Reader().follow([starts, { path, adapt: withOneClient }, finishes]);
  },
  testMs,
);
