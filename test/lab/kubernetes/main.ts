/**
 * A Kubernetes cluster of two nodes without a pod network, for trying things by hand. It runs until it is killed.
 *
 *   node test/lab/kubernetes/main.ts FOLDER [iptables|nftables]
 *
 * FOLDER gets commands that work from any shell of the machine:
 *
 *   kubectl, helm ARGUMENT…           as the administrator
 *   node1, node2, router COMMAND…     run a command there
 *   outside COMMAND…                  runs a command beside the nodes, with KUBECONFIG set
 *   lab off|boot|wipe NODE            cuts the power; boots; discards the disk of a node that is off
 *   lab image [ARCHIVE]               loads an image; by default Heddle's, rebuilt from the checkout
 */
import { mkdirSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join, resolve } from "node:path";
import { text } from "node:stream/consumers";
import { messageOf } from "../../../base/errors/index.ts";
import { projectRoot } from "../../rules/source-files.ts";
import { insideSandbox, runInSandbox } from "../../world.ts";
import { fillCache } from "../cache.ts";
import { run } from "../command.ts";
import { Lab } from "../lab.ts";
import { condaPrograms, programs } from "../programs.ts";
import { Cluster } from "./cluster.ts";
import { buildHeddleImage } from "./images.ts";

const [folderArgument, mode = "iptables", outerPid = ""] = process.argv.slice(2);
if (folderArgument === undefined || (mode !== "iptables" && mode !== "nftables")) {
  process.stderr.write("usage: node test/lab/kubernetes/main.ts FOLDER [iptables|nftables]\n");
  process.exit(2);
}
const folder = resolve(folderArgument);

function buildRelease(): void {
  run([process.execPath, join(projectRoot, "packaging/prepare.js")], { timeoutMs: 300_000 });
}

function writeCommand(name: string, command: readonly string[], kubeconfig: string): void {
  const namespaces = "--net=$ns/net --mount=$ns/mnt --pid=$ns/pid_for_children";
  const script = `#!/bin/sh
ns=/proc/$(pgrep --parent ${outerPid} --exact unshare)/ns
export KUBECONFIG=${kubeconfig}
exec nsenter ${namespaces} env --chdir="$PWD" ${command.join(" ")} "$@"
`;
  writeFileSync(join(folder, name), script, { mode: 0o755 });
}

function writeCommands({ api, lab, nodes }: Cluster): void {
  const { kubectl, helm } = programs("kubectl", "helm");
  const commands = {
    kubectl: [kubectl, `--cache-dir=${lab.directory}/cache`],
    helm: [helm],
    outside: [],
    router: lab.router.enter,
    lab: ["sh", "-c", `'exec curl -s --fail-with-body --data-raw "$*" 127.0.0.1:1'`, "sh"],
    ...Object.fromEntries(nodes.map((node) => [node.name, node.isOn ? node.enter : ["false"]])),
  };
  for (const [name, command] of Object.entries(commands)) writeCommand(name, command, api.kubeconfig);
}

async function perform(cluster: Cluster, line: string): Promise<void> {
  const [verb, argument = ""] = line.split(" ");
  if (verb === "off") await cluster.cutPower(cluster.node(argument));
  else if (verb === "boot") await cluster.boot(cluster.node(argument));
  else if (verb === "wipe") cluster.node(argument).wipe();
  else if (verb !== "image") throw new Error("usage: lab off|boot|wipe NODE, or lab image [ARCHIVE]");
  else if (argument !== "") await cluster.loadImage(argument);
  else {
    buildRelease();
    await cluster.loadImage(buildHeddleImage(cluster.lab.directory));
  }
  writeCommands(cluster);
}

async function serve(proxyMode: "iptables" | "nftables"): Promise<void> {
  // The lab's files then end with the sandbox.
  process.env["TMPDIR"] = "/run/netns/files";
  mkdirSync(process.env["TMPDIR"]);
  const lab = new Lab();
  lab.plugIn("outside", 1, [5]);
  const cluster = await Cluster.start(lab, { proxyMode });
  writeCommands(cluster);
  createServer((request, response) => {
    text(request)
      .then((line) => perform(cluster, line))
      .then(
        () => response.end(),
        (error: unknown) => response.writeHead(500).end(`${messageOf(error)}\n`),
      );
  }).listen(1, "127.0.0.1");
  process.stdout.write(
    `The cluster is up. Try: ${folder}/kubectl get nodes\nEnd it with: kill ${outerPid}\n`,
  );
}

if (insideSandbox()) {
  await serve(mode);
} else {
  mkdirSync(folder, { recursive: true });
  await fillCache(condaPrograms());
  buildRelease();
  process.exitCode = runInSandbox([process.execPath, import.meta.filename, folder, mode, `${process.pid}`]);
}
