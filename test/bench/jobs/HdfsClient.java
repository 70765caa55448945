/*
 * A client of HDFS that stays in one JVM. For each line `write BYTES` or `read BYTES` on its input, it prints the seconds
 * from opening the file to closing it. A read gets the file of the last write. Wrong data ends the program.
 */
import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.Random;
import java.util.Scanner;
import java.util.zip.CRC32C;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.FileSystem;
import org.apache.hadoop.fs.Path;

public class HdfsClient {
  private final FileSystem hdfs;
  private final Path file = new Path("/measured");
  private final Random random = new Random();
  private byte[] written = {};
  private byte[] received = {};

  HdfsClient(FileSystem hdfs) {
    this.hdfs = hdfs;
  }

  public static void main(String[] args) throws Exception {
    var configuration = new Configuration();
    // Only this kind of file checksum can be computed from the data alone.
    configuration.set("dfs.checksum.combine.mode", "COMPOSITE_CRC");
    var client = new HdfsClient(FileSystem.get(configuration));
    for (var input = new Scanner(System.in); input.hasNext(); ) {
      boolean isWrite = input.next().equals("write");
      int bytes = input.nextInt();
      System.out.println((isWrite ? client.write(bytes) : client.read(bytes)) / 1e9);
    }
  }

  long write(int bytes) throws Exception {
    if (written.length != bytes) {
      written = new byte[bytes];
      random.nextBytes(written);
    }
    // No file equals the previous one.
    ByteBuffer.wrap(written).putLong(random.nextLong());
    hdfs.delete(file, false);
    long start = System.nanoTime();
    try (var stream = hdfs.create(file)) {
      stream.write(written);
    }
    long nanoseconds = System.nanoTime() - start;
    var checksum = new CRC32C();
    checksum.update(written);
    if (ByteBuffer.wrap(hdfs.getFileChecksum(file).getBytes()).getInt() != (int) checksum.getValue())
      throw new IllegalStateException("the datanode's checksum differs from that of the written data");
    return nanoseconds;
  }

  long read(int bytes) throws Exception {
    if (received.length != bytes) received = new byte[bytes];
    Arrays.fill(received, (byte) 0);
    long start = System.nanoTime();
    try (var stream = hdfs.open(file)) {
      stream.readFully(received);
    }
    long nanoseconds = System.nanoTime() - start;
    if (!Arrays.equals(received, written))
      throw new IllegalStateException("the file differs from the written data");
    return nanoseconds;
  }
}
