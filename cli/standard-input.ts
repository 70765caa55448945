/**
 * Reads what a command takes from an argument, a file or standard input. Standard input has the same limit and the same
 * encodings as a file, and no more than the limit is read from it.
 */
import { decodeFile, readBytes, readStream, readText } from "../base/files/index.ts";

const inputName = "standard input";

/**
 * Reads an argument that accepts a literal value, `@FILE` or `-`, as in Consul. Absent means standard input.
 * A literal value that starts with @ has to come from standard input. @throws FILES_READ_FAILED
 */
export async function bytesFrom(value: string | undefined, bytesMax?: number): Promise<string | Buffer> {
  if (value?.startsWith("@")) return readBytes("the value from", value.slice(1), bytesMax);
  return value === undefined || value === "-" ? standardInput(bytesMax) : value;
}

/** Like `bytesFrom`, for text in any encoding. @throws FILES_READ_FAILED */
export async function textFrom(value: string | undefined, bytesMax?: number): Promise<string> {
  const content = await bytesFrom(value, bytesMax);
  if (typeof content === "string") return content;
  return decodeFile("the value from", value?.startsWith("@") ? value.slice(1) : inputName, content);
}

/** Reads the file `path`, or standard input for `-`. `name` is for messages. @throws FILES_READ_FAILED */
export async function fileOrInput(
  what: string,
  path: string,
): Promise<{ readonly name: string; readonly text: string }> {
  if (path !== "-") return { name: path, text: readText(what, path) };
  return { name: inputName, text: decodeFile(what, inputName, await standardInput()) };
}

function standardInput(bytesMax?: number): Promise<Buffer> {
  if (process.stdin.isTTY) process.stderr.write("Type the value, then press Ctrl-D.\n");
  return readStream(inputName, process.stdin, bytesMax);
}
