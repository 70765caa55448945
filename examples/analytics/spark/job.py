"""Counts and adds the numbers of a file by their last digit, writes that table, and prints its totals."""
import sys

from pyspark.sql import SparkSession, functions

source, target = sys.argv[1:]
spark = SparkSession.builder.getOrCreate()
numbers = spark.read.csv(source, schema="n long")
groups = numbers.groupBy((numbers.n % 10).alias("digit"))
groups.agg(functions.count("n"), functions.sum("n")).write.csv(target, mode="overwrite")

rows = spark.read.csv(target, schema="digit long, numbers long, total long").collect()
print(f"{sum(row.numbers for row in rows)} numbers, total {sum(row.total for row in rows)}")
spark.stop()
