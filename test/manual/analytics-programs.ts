/**
 * Gives a machine of a `Reader` the folder `examples/analytics`, and stand-ins for its images, which run as the same
 * users and have the same paths. HDFS is the real one. Spark is `spark-stand-in.py`, unless `HEDDLE_TEST_SPARK` names
 * the `SPARK_HOME` of a real one, such as the folder `DIR/pyspark` after `pip install --target DIR pyspark==4.0.1`.
 *
 * The machines' engines copy the whole image for each container, so the programs are mounted instead, by a
 * `compose.override.yaml` beside each Compose file.
 */
import { cpSync, mkdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { run } from "../lab/command.ts";
import { jobImageSettings, jobMounts, quickJava, writeJobImage } from "../lab/job-programs.ts";
import type { PackagedHost } from "../lab/packaged-hosts.ts";
import { programs } from "../lab/programs.ts";
import { projectRoot } from "../rules/source-files.ts";

const { "docker-compose": compose } = programs("docker-compose");
const spark = process.env["HEDDLE_TEST_SPARK"];
const mounts = { ...jobMounts, ...(spark ? { "/opt/spark": spark } : {}) };
const standIn = readFileSync(join(import.meta.dirname, "spark-stand-in.py"), "utf8");

const images = {
  "apache/hadoop:3.4.1": ["USER hadoop"],
  "apache/spark:4.0.1": [
    "USER spark",
    "WORKDIR /tmp",
    `ENV SPARK_HOME=/opt/spark SPARK_WORKER_DIR=/tmp/work JAVA_TOOL_OPTIONS="${quickJava}"`,
  ],
};

const services = { hdfs: ["namenode", "datanode"], spark: ["master", "worker", "job"] };

/** Like the real one, this BusyBox is linked statically. */
const importBusybox = `mkdir -p /srv/static/bin
cp /srv/jobs/usr/bin/busybox /srv/static/bin
chroot /srv/static /bin/busybox --install /bin
tar -C /srv/static -c . | docker import --change 'CMD ["/bin/sh"]' - busybox:musl`;

export function installAnalytics(machine: PackagedHost): void {
  const copy = (from: string, path: string) => {
    mkdirSync(dirname(join(machine.root, path)), { recursive: true });
    run(["cp", "-aT", from, join(machine.root, path)], { timeoutMs: 200_000 });
  };
  cpSync(compose, join(machine.root, "usr/local/lib/docker/cli-plugins/docker-compose"), {
    dereference: true,
  });
  copy(join(projectRoot, "examples/analytics"), "root/analytics");
  for (const [path, from] of Object.entries(mounts)) copy(from, `srv/jobs${path}`);
  const volumes = Object.keys(mounts).map((path) => `/srv/jobs${path}:${path}:ro`);
  for (const [project, names] of Object.entries(services)) {
    const override = { services: Object.fromEntries(names.map((name) => [name, { volumes }])) };
    machine.write(`root/analytics/${project}/compose.override.yaml`, JSON.stringify(override));
  }

  const launchers = { "opt/spark/bin/spark-class": standIn, "opt/spark/bin/spark-submit": standIn };
  writeJobImage(join(machine.root, "srv/jobs.tar"), launchers);
  for (const [name, changes] of Object.entries(images)) {
    const settings = [...jobImageSettings, ...changes.map((change) => `--change=${change}`)];
    machine.run(["docker", "import", ...settings, "/srv/jobs.tar", name]);
  }
  machine.sh(importBusybox);
}
