/** `heddle kubernetes`. */
import type { Command } from "commander";
import { dataDirOption, define, runDirOption, stored } from "./options.ts";

const nodeOption = ["--node <name>", "name of this node in Kubernetes"] as const;
const timeoutOption = ["--timeout <time>", "maximum time to wait"] as const;
const commands = () => import("../commands/kubernetes.ts");

export function defineKubernetes(program: Command): void {
  const kubernetes = define(
    program,
    "kubernetes",
    "internal steps of an installation on Kubernetes; Heddle's own pods run them",
    "heddle kubernetes prepare-store --node cp1",
  );
  const step = (name: string, summary: string, flags: string) =>
    define(kubernetes, name, summary, `heddle kubernetes ${name} ${flags}`)
      .option("--namespace <name>", "namespace in which Heddle is installed", "kube-system")
      .option("--kubeconfig <file>", "credentials for the cluster (default: the pod's ServiceAccount)")
      .option("--json", "print JSON");
  stored(
    step(
      "prepare-store",
      "record in the cluster which store Heddle uses; begin a recovery if that store was replaced",
      "--node cp1",
    ),
  )
    .addOption(dataDirOption())
    .requiredOption(...nodeOption)
    .action(async (options) => (await commands()).prepare(options));
  step(
    "supervise",
    "run one of several servers in a pod: start it, restart it, and invite the servers that are missing",
    "--node cp1 --service 10.96.0.20:8502 -- heddle server --grpc 192.0.2.10:8502",
  )
    .argument("<command...>", "the server's command line")
    .addOption(runDirOption("directory of the server's socket"))
    .addOption(dataDirOption())
    .requiredOption(...nodeOption)
    .requiredOption("--service <host:port>", "address of the Service of the servers")
    .action(async (command, options) => (await commands()).supervise(command, options));
  step("check-removal", "fail if a removal of Heddle would disconnect a pod", "--pool 10.244.0.0/16")
    .option("--pool <cidr...>", "pools of the pods (default: every pod with a network of its own counts)")
    .action(async (options) => (await commands()).check(options));
  step("begin-removal", "wait until Heddle is uninstalled and has stopped on a node", "--node worker1")
    .requiredOption(...nodeOption)
    .option(...timeoutOption, "1m")
    .action(async (options) => (await commands()).begin(options));
  step("finish-removal", "wait until Heddle is removed from all nodes", "--timeout 10m")
    .option(...timeoutOption, "4m")
    .action(async (options) => (await commands()).finish(options));
}
