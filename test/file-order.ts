/** The order in which four workers take the system tests. */
type SecondsOf<File> = (file: File) => number;

/** Long files compute and short ones mostly wait, so half of the workers take the longest files that are left, and the others the shortest. */
export function longBesideShort<File>(longestFirst: readonly File[], secondsOf: SecondsOf<File>): File[] {
  const rest = [...longestFirst];
  const mixed: File[] = [];
  for (let leadSeconds = 0; rest.length > 0;) {
    const [next] = rest.splice(leadSeconds > 0 ? -1 : 0, 1) as [File];
    leadSeconds += leadSeconds > 0 ? -secondsOf(next) : secondsOf(next);
    mixed.push(next);
  }
  return mixed;
}

/** Two preferred files would share one preference, so each is followed by other files in proportion to its seconds. */
export function spreadAmong<File>(
  others: readonly File[],
  preferred: readonly File[],
  secondsOf: SecondsOf<File>,
): File[] {
  const withProgress = (files: readonly File[]) => {
    const totalSeconds = files.reduce((sum, file) => sum + secondsOf(file), 0) || 1;
    let seconds = 0;
    return files.map((file) => {
      const progress = seconds / totalSeconds;
      seconds += secondsOf(file);
      return { file, progress };
    });
  };
  return [...withProgress(preferred), ...withProgress(others)]
    .toSorted((a, b) => a.progress - b.progress)
    .map(({ file }) => file);
}
