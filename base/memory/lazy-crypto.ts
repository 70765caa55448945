/** Returns `node:crypto` for the files that light commands load. An import would add a seventh of Node's start to each command. */
export const lazyCrypto = () => process.getBuiltinModule("node:crypto");
