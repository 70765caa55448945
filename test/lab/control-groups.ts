/**
 * Control groups for the hosts of a sandbox, with cgroup v1 or v2. They belong to the machine, so they would outlive the
 * sandbox. Therefore all of them are below two groups per sandbox, an ordinary and a preferred one, which a process outside
 * removes when the sandbox has ended, also after SIGKILL.
 */
import { execFileSync, spawn, spawnSync } from "node:child_process";
import { randomUUID } from "node:crypto";

const groupVariable = "HEDDLE_TEST_CONTROL_GROUP";
/** A group can be removed once the kernel has ended its last process. */
const removalAttemptsMax = 300;
/**
 * The scheduler treats a group like one process, and so it treats each service of another test's machine. With the default
 * weight, a whole cluster would get the CPU time of one of these, and its etcd would keep losing its leader.
 */
const ordinaryWeight = 4;
/** Beside three other files, this is more than one of two cores. A higher weight would starve those files. */
const preferredWeight = 12;
const preferredSuffix = "-preferred";
const inOwnMounts = ["unshare", "--mount", "--propagation", "private"];

/** A script for a new mount namespace. Mounts the hierarchies of cgroup v1 if the machine uses them, otherwise cgroup v2. */
export const mountHierarchies = `
mount -t tmpfs -o mode=755 cgroup /sys/fs/cgroup
hierarchies=
for each in $(cut -d: -f2 /proc/self/cgroup); do
  folder=/sys/fs/cgroup/\${each#name=}
  hierarchies="$hierarchies $folder"
  mkdir $folder
  mount -t cgroup -o $each cgroup $folder
  for alias in $(echo $each | tr , ' '); do [ $alias = $each ] || ln -s $each /sys/fs/cgroup/$alias; done
done
if [ -z "$hierarchies" ]; then
  hierarchies=/sys/fs/cgroup
  mount -t cgroup2 cgroup2 /sys/fs/cgroup
fi
`;

/**
 * Returns a command prefix that runs a program in a new mount namespace, and in a new group of this sandbox, which the
 * program sees as the root of all groups.
 */
export function inControlGroup(name: string): string[] {
  const parent = `$hierarchy/${sandboxGroup()}`;
  const group = `${parent}/${name}`;
  const join = `${mountHierarchies}
for hierarchy in $hierarchies; do
  mkdir -p ${group}
  for file in cpuset.cpus cpuset.mems; do
    [ ! -e $hierarchy/$file ] || for each in ${parent} ${group}; do cat $hierarchy/$file > $each/$file; done
  done
  ${weighing(parent)}
  echo $$ > ${group}/cgroup.procs
done
exec "$@"`;
  // In cgroup v2, a group that passes controllers on to its children must have no processes itself.
  const delegate = `hierarchy=/sys/fs/cgroup
if [ -e $hierarchy/cgroup.controllers ]; then
  mkdir ${group}/services
  echo $$ > ${group}/services/cgroup.procs
  for each in ${parent} ${group}; do sed 's/[a-z_]\\+/+&/g' $each/cgroup.controllers > $each/cgroup.subtree_control; done
fi
exec "$@"`;
  return [...inOwnMounts, "sh", "-ec", join, "sh", "unshare", "--cgroup", "sh", "-ec", delegate, "sh"];
}

/**
 * Gives this process, and all that it starts, the CPU before the other test files. A priority would not do that: it counts
 * only within a group, and Linux makes a group of each session, such as that of a supervised etcd.
 */
export function joinPreferredGroup(): void {
  process.env[groupVariable] = sandboxGroup() + preferredSuffix;
  const parent = `$hierarchy/${sandboxGroup()}`;
  const join = `${mountHierarchies}
for hierarchy in $hierarchies; do
  mkdir -p ${parent}/files
  ${weighing(parent)}
  if [ -e ${parent}/cpu.shares ] || [ -e ${parent}/cpu.weight ]; then echo ${process.pid} > ${parent}/files/cgroup.procs; fi
done`;
  const [program = "", ...options] = inOwnMounts;
  execFileSync(program, [...options, "sh", "-ec", join]);
}

/** Returns false if new groups get no `cpu` controller, so that `joinPreferredGroup` has no effect. */
export function canPreferGroups(): boolean {
  const probe = `${mountHierarchies}
for hierarchy in $hierarchies; do
  if [ -e $hierarchy/cpu.shares ] || grep -qsw cpu $hierarchy/cgroup.subtree_control; then exit 0; fi
done
exit 1`;
  const [program = "", ...options] = inOwnMounts;
  return spawnSync(program, [...options, "sh", "-ec", probe]).status === 0;
}

/** Returns a command that waits for the processes of a group of this sandbox to end, and removes it. */
export function removalOfGroup(name: string): string[] {
  return removalOf(`${sandboxGroup()}/${name}`);
}

/** Runs a sandbox with the environment that names its group, and has the group removed afterwards. */
export function withSandboxGroup<Result>(runSandbox: (env: Record<string, string>) => Result): Result {
  const group = `heddle-test-${randomUUID()}`;
  const removal = removalOf(group, group + preferredSuffix);
  // The kernel closes the pipe if this process is killed.
  const remover = spawn("sh", ["-c", 'read line; exec "$@"', "sh", ...removal], {
    detached: true,
    stdio: ["pipe", "ignore", "ignore"],
  });
  try {
    return runSandbox({ [groupVariable]: group });
  } finally {
    remover.stdin.destroy();
    remover.unref();
  }
}

function sandboxGroup(): string {
  const group = process.env[groupVariable];
  if (!group) throw new Error("name a control group: this is no sandbox; run it by test/world.ts");
  return group;
}

/** Returns a script that sets the weight of this folder of `sandboxGroup()`, if its hierarchy has weights. */
function weighing(folder: string): string {
  const weight = sandboxGroup().endsWith(preferredSuffix) ? preferredWeight : ordinaryWeight;
  return `[ ! -e ${folder}/cpu.shares ] || echo ${1024 * weight} > ${folder}/cpu.shares
  [ ! -e ${folder}/cpu.weight ] || echo ${100 * weight} > ${folder}/cpu.weight`;
}

function removalOf(...groups: readonly string[]): string[] {
  const script = `${mountHierarchies}
for hierarchy in $hierarchies; do
  for group in ${groups.join(" ")}; do
    attempts=0
    while [ -d $hierarchy/$group ]; do
      find $hierarchy/$group -depth -type d -exec rmdir {} + || sleep 0.1
      attempts=$((attempts + 1))
      [ $attempts -lt ${removalAttemptsMax} ]
    done
  done
done`;
  return [...inOwnMounts, "sh", "-ec", script];
}
