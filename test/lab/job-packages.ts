/** The entries of the cache with the real programs of analytics jobs. `job-programs.ts` puts them into containers. */
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { buildStep, cacheEntry } from "./cache.ts";

const packages = [
  "libatomic1",
  "openjdk-17-jre-headless",
  "openmpi-bin",
  "openssh-server",
  "bind9-dnsutils",
  "busybox-static",
  "libc6-dev",
  "procps",
  "python3",
];

/** Unpacks only the headers of Open MPI, because their package depends on a Fortran compiler. */
const addHeaders = `cd /tmp; apt-get download libopenmpi-dev; dpkg-deb --extract libopenmpi-dev_*.deb mpi
cp -rL mpi/usr/lib/*/openmpi/include /usr/include/mpi; rm -r mpi *.deb`;

const bootstrap = [
  "mmdebstrap",
  "--variant=apt",
  "--mode=root",
  "--dpkgopt=force-unsafe-io",
  `--include=${packages.join(",")}`,
  `--customize-hook=chroot "$1" sh -ec '${addHeaders}'`,
  "bookworm",
];

/** A Debian 12 with Java 17, Open MPI 4.1, sshd, dig and Python. */
export const jobSystem = cacheEntry(
  "debian-jobs",
  [],
  (folder) => buildStep([...bootstrap, folder]),
  bootstrap.join(" "),
);

const artifacts = [
  "org.apache.hadoop:hadoop-common:3.4.1",
  "org.apache.hadoop:hadoop-hdfs:3.4.1",
  "org.apache.hadoop:hadoop-hdfs-client:3.4.1",
  // Maven would choose 2.10, which is too old for Hadoop's jackson-databind.
  "com.fasterxml.jackson.core:jackson-core:2.12.7",
];

const dependencies = artifacts.map((artifact) => {
  const [group, name, version] = artifact.split(":");
  return `<dependency><groupId>${group}</groupId><artifactId>${name}</artifactId><version>${version}</version></dependency>`;
});

const pom = `<project>
<modelVersion>4.0.0</modelVersion><groupId>test</groupId><artifactId>hdfs</artifactId><version>1</version>
<dependencies>${dependencies.join("\n")}</dependencies>
</project>`;

/** The jars of HDFS and of its dependencies. Maven gets them from the repository that it is configured for. */
export const hdfsJars = cacheEntry(
  "hdfs",
  [],
  async (folder) => {
    writeFileSync(join(folder, "pom.xml"), pom);
    const goal = "org.apache.maven.plugins:maven-dependency-plugin:3.6.1:copy-dependencies";
    const places = [`-Dmaven.repo.local=${folder}/repository`, `-DoutputDirectory=${folder}`];
    await buildStep(["mvn", "--batch-mode", "--quiet", "--strict-checksums", ...places, goal], folder);
    rmSync(join(folder, "repository"), { recursive: true });
  },
  pom,
);
