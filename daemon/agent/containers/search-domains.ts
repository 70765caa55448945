/** Reads the search domains of a Docker container. The container can write that file, so its content is untrusted. */
import { open } from "node:fs/promises";

const fileBytesMax = 4096;
/** The limit of most resolvers (MAXDNSRCH). */
const domainsMax = 6;

/** Returns them in lower case, and none if the agent cannot read the file. */
export async function searchDomainsIn(resolvConfPath: string): Promise<readonly string[]> {
  const text = await beginningOf(resolvConfPath).catch(() => "");
  const lines = text.toLowerCase().split("\n");
  const [, ...domains] = lines.findLast((line) => /^(search|domain)\s/.test(line))?.split(/\s+/) ?? [];
  return domains.flatMap((each) => /^([\w-]+(?:\.[\w-]+)*)\.?$/.exec(each)?.[1] ?? []).slice(0, domainsMax);
}

async function beginningOf(path: string): Promise<string> {
  const file = await open(path);
  try {
    const { buffer, bytesRead } = await file.read(Buffer.alloc(fileBytesMax));
    return buffer.toString("latin1", 0, bytesRead);
  } finally {
    await file.close();
  }
}
