# One HDFS for all tenants. docs/tutorials/analytics.md says which services run on which host.
name: hdfs

# The image writes these variables into Hadoop's configuration files.
x-settings: &settings
  CORE-SITE.XML_fs.defaultFS: hdfs://namenode:8020
  CORE-SITE.XML_hadoop.tmp.dir: /data
  CORE-SITE.XML_net.topology.script.file.name: /rack-of
  HDFS-SITE.XML_dfs.replication: 2
  # Only for the tutorial: blocks are small, and a silent datanode is dead after 20 s instead of 630 s.
  HDFS-SITE.XML_dfs.blocksize: 1m
  HDFS-SITE.XML_dfs.heartbeat.interval: 1
  HDFS-SITE.XML_dfs.namenode.heartbeat.recheck-interval: 5000

# The image's Java 8 aborts if the limit of open files is huge: https://github.com/docker-library/cassandra/pull/195
x-limits: &limits
  nofile: 16384

services:
  namenode:
    image: apache/hadoop:3.4.1
    ulimits: *limits
    command: hdfs namenode
    environment:
      <<: *settings
      ENSURE_NAMENODE_DIR: /data/dfs/name
    volumes: ["names:/data", "./rack-of:/rack-of:ro", "busybox:/busybox:ro"]
    labels: { heddle.service: namenode, heddle.port: 8020 }
    depends_on: [busybox]
  datanode:
    image: apache/hadoop:3.4.1
    ulimits: *limits
    command: hdfs datanode
    environment: *settings
    # Each replica gets its own volume. `docker compose down` detaches it, so use `stop` to keep the blocks.
    volumes: [/data]
  # Hadoop's image has neither dig nor nslookup. This container fills a volume with BusyBox, and exits.
  busybox:
    image: busybox:musl
    network_mode: none
    volumes: ["busybox:/bin"]

volumes:
  names:
  busybox:

networks:
  default:
    name: hdfs
    external: true
