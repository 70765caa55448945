# The Spark cluster of the tenant in the variable TENANT. docs/tutorials/analytics.md says which services run on which host.
name: ${TENANT:?set it to the name of a tenant}-spark

services:
  master:
    image: apache/spark:4.0.1
    command: /opt/spark/bin/spark-class org.apache.spark.deploy.master.Master
  worker:
    image: apache/spark:4.0.1
    command: /opt/spark/bin/spark-class org.apache.spark.deploy.worker.Worker --cores 1 spark://master:7077
    environment: { HADOOP_USER_NAME: "${TENANT}" }
  # The job waits for both workers, so that the run that Heddle watches has a shuffle between them.
  job:
    # Only `docker compose run job` starts it.
    profiles: [job]
    image: apache/spark:4.0.1
    command: >
      /opt/spark/bin/spark-submit --master spark://master:7077
      --conf spark.hadoop.fs.defaultFS=hdfs://namenode.service.heddle:8020
      --conf spark.hadoop.dfs.replication=2
      --conf spark.cores.max=2
      --conf spark.scheduler.minRegisteredResourcesRatio=1
      --conf spark.log.level=WARN
      /job.py /numbers /results/${TENANT}
    environment: { HADOOP_USER_NAME: "${TENANT}" }
    volumes: ["./job.py:/job.py:ro"]

networks:
  default:
    name: ${TENANT}
    external: true
