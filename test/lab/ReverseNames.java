import java.net.InetAddress;
import java.net.URI;

/**
 * Prints "ADDRESS NAME URI-HOST" for each address, as Hadoop sees them. Java returns the address itself unless its first
 * reverse name leads back to it, and a URI has no host if the name is invalid.
 */
public class ReverseNames {
  public static void main(String[] addresses) throws Exception {
    for (String address : addresses) {
      String name = InetAddress.getByName(address).getCanonicalHostName();
      System.out.println(address + " " + name + " " + new URI("hdfs://" + name + ":8020").getHost());
    }
  }
}
