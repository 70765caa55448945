/**
 * An image with the real HDFS and Open MPI. The image has only configuration and scripts, so that an engine imports it
 * at once; a container mounts the programs from the cache, with `jobVolumes`.
 *
 * HDFS starts as in the image `apache/hadoop`: a variable such as `HDFS-SITE.XML_dfs.replication` becomes a setting,
 * and `ENSURE_NAMENODE_DIR` names a folder that is formatted if it is missing. For MPI, run `sshd` in each container;
 * all containers of the image accept each other's root.
 */
import { cpSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { run } from "./command.ts";
import type { Engine } from "./engine.ts";
import { hdfsJars, jobSystem } from "./job-packages.ts";

export const jobImage = "jobs:lab";

/** The folders that a container needs, by their paths in it. */
export const jobMounts = { "/usr": join(jobSystem.path, "usr"), "/opt/hadoop/jars": hdfsJars.path };

/** `jobMounts` as options of `docker run`. */
export const jobVolumes = Object.entries(jobMounts).map(([to, from]) => `--volume=${from}:${to}:ro`);

/** The command of a container in which `mpirun` starts ranks. */
export const sshd = ["/usr/sbin/sshd", "-D", "-e"];

/** Makes a JVM start sooner and run slower. A benchmark replaces it, in the variable `HADOOP_OPTS`. */
export const quickJava =
  "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC -XX:-UsePerfData -XX:+UnlockDiagnosticVMOptions -XX:-BytecodeVerificationRemote";

/** Hadoop's own launcher is not in its jars. */
const hdfs = `#!/bin/bash
case $1 in
  namenode) class=hdfs.server.namenode.NameNode ;;
  datanode) class=hdfs.server.datanode.DataNode ;;
  dfs) class=fs.FsShell ;;
  dfsadmin) class=hdfs.tools.DFSAdmin ;;
  fsck) class=hdfs.tools.DFSck ;;
  *) echo "hdfs $1: the laboratory lacks this command" >&2; exit 2 ;;
esac
[[ $1 = *node ]] && level=INFO || level=ERROR
exec java -Xmx256m \${HADOOP_OPTS-${quickJava}} \\
  --add-opens java.base/java.lang=ALL-UNNAMED -Djava.net.preferIPv4Stack=true -Dlevel=$level \\
  -cp '/opt/hadoop/etc/hadoop:/opt/hadoop/jars/*' org.apache.hadoop.$class "\${@:2}"
`;

/** Bash, unlike dash, passes on variables whose names have dots. */
const starter = String.raw`#!/bin/bash -e
for site in core hdfs; do
  property='<property><name>\1</name><value>\2</value></property>'
  echo "<configuration>$(env | sed -nE "s|^$site-site.xml_([^=]*)=(.*)|$property|Ip")</configuration>" \
    >/opt/hadoop/etc/hadoop/$site-site.xml
done
[ -z "$ENSURE_NAMENODE_DIR" ] || [ -d "$ENSURE_NAMENODE_DIR" ] || hdfs namenode -format -force
exec "$@"
`;

const logging = `log4j.rootLogger=\${level},console
log4j.appender.console=org.apache.log4j.ConsoleAppender
log4j.appender.console.target=System.err
log4j.appender.console.layout=org.apache.log4j.PatternLayout
log4j.appender.console.layout.ConversionPattern=%d{HH:mm:ss} %p %c{1}: %m%n
`;

const files = {
  "opt/starter.sh": starter,
  "opt/hadoop/bin/hdfs": hdfs,
  "opt/hadoop/etc/hadoop/log4j.properties": logging,
  // The daemons do not start without their web pages, which are not in the jars either.
  "opt/hadoop/etc/hadoop/webapps/hdfs/index.html": "",
  "opt/hadoop/etc/hadoop/webapps/datanode/index.html": "",
  "opt/hadoop/etc/hadoop/webapps/static/index.html": "",
  "root/.ssh/config": "StrictHostKeyChecking no\nLogLevel ERROR\n",
};

/** The options of `docker import` for the tar file of `writeJobImage`. */
export const jobImageSettings = [
  'ENTRYPOINT ["/opt/starter.sh"]',
  "ENV PATH=/usr/sbin:/usr/bin:/opt/hadoop/bin OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1",
].map((change) => `--change=${change}`);

/** Writes the image as a tar file. It has the users `hadoop` and `spark`, and `more` executable files by their paths. */
export function writeJobImage(tar: string, more: Readonly<Record<string, string>> = {}): void {
  const root = mkdtempSync(join(tmpdir(), "heddle-jobs-"));
  try {
    cpSync(join(jobSystem.path, "etc"), join(root, "etc"), { recursive: true, verbatimSymlinks: true });
    for (const name of ["bin", "sbin", "lib", "lib64"]) symlinkSync(`usr/${name}`, join(root, name));
    for (const [path, text] of Object.entries({ ...files, ...more })) {
      mkdirSync(dirname(join(root, path)), { recursive: true });
      writeFileSync(join(root, path), text, { mode: 0o755 });
    }
    const finish = `cd ${root}
chmod 755 .
mkdir -p run/sshd
mkdir -m 1777 tmp data
chmod 777 opt/hadoop/etc/hadoop
cp etc/ssh/ssh_host_ed25519_key root/.ssh/id_ed25519
cp etc/ssh/ssh_host_ed25519_key.pub root/.ssh/authorized_keys
printf '%s\\n' hadoop:x:1000:100::/opt/hadoop:/bin/bash spark:x:185:185::/nonexistent:/bin/sh >>etc/passwd
tar -cf ${tar} .`;
    run(["sh", "-ec", finish], { timeoutMs: 60_000 });
  } finally {
    rmSync(root, { recursive: true, force: true });
  }
}

/** Gives each engine the image `jobImage`. */
export function loadJobImage(engines: readonly Engine[]): void {
  const folder = mkdtempSync(join(tmpdir(), "heddle-jobs-"));
  const tar = join(folder, "image.tar");
  try {
    writeJobImage(tar);
    for (const engine of engines) engine.docker("import", ...jobImageSettings, tar, jobImage);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/** Compiles a C program for the image's Open MPI, with the gcc of this machine. */
export function compileForMpi(source: string, program: string): void {
  const system = [`--sysroot=${jobSystem.path}`, "-I=/usr/include/mpi"];
  const library = ["-l:libmpi.so.40", "-Wl,--allow-shlib-undefined"];
  run(["gcc", "-O2", ...system, "-o", program, source, ...library], { timeoutMs: 60_000 });
}
