const ARCHITECTURES: Readonly<Record<string, string>> = {
  x86_64: "amd64",
  aarch64: "arm64",
  armv5tel: "arm",
  armv6l: "arm",
  armv7l: "arm",
  armv8l: "arm",
  i386: "386",
  i686: "386",
};

/** Converts the kernel's name of an architecture, as reported by nodes, to the name that images use. */
export function architectureOf(name: string): string {
  return ARCHITECTURES[name] ?? name;
}
