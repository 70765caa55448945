/** File system functions shared by all modules that read or store files. */
export { checkBounded } from "./bounded-check.ts";
export { exitNow } from "./exit-now.ts";
export { type HclBody, type HclValue, isHclBody, parseHcl } from "./hcl.ts";
export { tlsTrust } from "./host-authorities.ts";
export { logsToJournal, priorityPrefixes } from "./journal.ts";
export {
  announceRestoration,
  keepPresent,
  keepSocket,
  onRestoration,
  presenceCheckMs,
} from "./keep-present.ts";
export { losslessBytes, losslessText } from "./lossless-text.ts";
export { makeDirectory } from "./make-directory.ts";
export { isNestedDeeper } from "./nesting.ts";
export { filesReplaced, ownFile } from "./own-file.ts";
export { printable, printableJson, printableJsonText, printableLines } from "./printable.ts";
export {
  drainMs,
  type SocketAddress,
  type SocketKeeper,
  setSocketKeeper,
  socketKeeper,
} from "./socket-keeper.ts";
export { stopAccepting } from "./stop-accepting.ts";
export { systemReason } from "./system-reason.ts";
export {
  decodeFile,
  decodeText,
  importBytesMax,
  oneValue,
  readBytes,
  readPem,
  readStream,
  readText,
  readValue,
  textBytesMax,
  withoutMark,
} from "./text.ts";
export { replaceFile, writeWhole } from "./write-whole.ts";
export { parseYaml, yamlLimits } from "./yaml.ts";
export type { YamlPath, YamlRole } from "./yaml-values.ts";
