/**
 * A file of one block, written to and read from HDFS. The namenode and the only datanode run on the server's host, and keep
 * their data in memory, so that no disk hides the network. HdfsClient.java has the method.
 */
import { waitFor } from "../../lab/command.ts";
import { jobVolumes } from "../../lab/job-programs.ts";
import type { Job } from "./job.ts";

const fileBytes = 128 * 2 ** 20;

const settings = [
  "CORE-SITE.XML_fs.defaultFS=hdfs://server:8020",
  "CORE-SITE.XML_hadoop.tmp.dir=/data",
  "HDFS-SITE.XML_dfs.replication=1",
  // If the datanode's report is late, a client by default sleeps 400 ms before it closes a file.
  "HDFS-SITE.XML_dfs.client.block.write.locateFollowingBlock.initial.delay.ms=1",
  "HDFS-SITE.XML_dfs.client.block.write.locateFollowingBlock.retries=15",
].map((setting) => `--env=${setting}`);

const classPath = "/opt/hadoop/etc/hadoop:/opt/hadoop/jars/*";

export const hdfs: Job = {
  // The JVMs compile their hot code during these.
  warmUpRounds: 6,
  prepare: () => [...jobVolumes, `--volume=${import.meta.dirname}:/job:ro`, "--tmpfs=/data", ...settings],
  async start(client, server) {
    const secondsOf = client.converse(
      "java",
      "-Xmx768m",
      "-Dlevel=WARN",
      "-cp",
      classPath,
      "/job/HdfsClient.java",
    );
    server.run("hdfs", "namenode", "-format");
    const namenode = server.start("hdfs", "namenode");
    // The data passes only the datanode, so it alone needs the optimizing compiler that the image turns off.
    const datanode = server.start("env", "HADOOP_OPTS=", "hdfs", "datanode");
    const isReady = () => namenode.stderr.includes("processReport");
    await waitFor(
      "the datanode's block report",
      () => isReady() || !namenode.running || !datanode.running,
      180_000,
    );
    if (!isReady())
      throw new Error(`HDFS has ended:\n${(namenode.running ? datanode : namenode).stderr.slice(-4000)}`);
    const rateOf = async (work: string) => fileBytes / 1e6 / (await secondsOf(`${work} ${fileBytes}`));
    return [
      {
        metric: "hdfs_write_mb_per_s",
        bound: "at least",
        sentBytes: fileBytes,
        receivedBytes: 0,
        turn: () => rateOf("write"),
      },
      {
        metric: "hdfs_read_mb_per_s",
        bound: "at least",
        sentBytes: 0,
        receivedBytes: fileBytes,
        turn: () => rateOf("read"),
      },
    ];
  },
};
