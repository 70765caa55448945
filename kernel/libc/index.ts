/** Synchronous calls into the C library, and code that runs inside another network namespace. */
export {
  attachFilter,
  bindSocket,
  closeDescriptor,
  controlDevice,
  duplicateDescriptor,
  listenOn,
  openMemoryFile,
  openSocket,
  receive,
  replaceDescriptor,
  send,
  sendMessage,
  sendTo,
  setSocketOption,
} from "./libc.ts";
export { type NetnsHandle, openNetns, withinNetns, withNetns } from "./netns.ts";
