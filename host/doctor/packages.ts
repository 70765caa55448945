/** The command that installs a package on this distribution, based on os-release(5). */

export interface PackageNames {
  readonly debian: string;
  readonly redhat: string;
}

export function installCommand(osRelease: string, { debian, redhat }: PackageNames): string {
  const ids = /^ID(?:_LIKE)?=.*$/gm;
  const isRedHat = (osRelease.match(ids) ?? []).some((line) => /fedora|rhel|centos/.test(line));
  return isRedHat ? `dnf install ${redhat}` : `apt-get install ${debian}`;
}
