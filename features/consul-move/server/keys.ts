/** The keys of a move in the store. Backups lack them, because the hosts know the stage. */
export const moveKey = "consul-move/state";
/** Exists under a lease while a server carries out a command. */
export const commandKey = "consul-move/command";
