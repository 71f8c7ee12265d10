/** The code blocks that the tests in examples/ do not run, and why. */

/** Blocks of a page: the only one that contains `words`, or else all. */
export interface Blocks {
  readonly page: string;
  readonly words?: string;
}

/** Examples that another test reads from the page and runs. */
export const RUN_ELSEWHERE: readonly (Blocks & { readonly test: string })[] = [
  { page: "README.md", words: "/tmp/skep-tour", test: "test/system/quick-tour.long.test.ts" },
  { page: "docs/operations.md", test: "test/docker/lab/operations.test.ts" },
  { page: "docs/dashboard-login.md", test: "test/dashboard/login.long.test.ts" },
  {
    page: "docs/install.md#install-the-deb,install-the-rpm,install-the-targz,install-with-npm,build-the-packages",
    test: "test/package/server.test.ts",
  },
  { page: "docs/install.md", words: "git+", test: "test/package/npm-release.test.ts" },
  {
    page: "docs/install.md#prepare-for-production",
    test: "test/docs/examples/manual.long.test.ts",
  },
  {
    page: "docs/configuration.md",
    words: "backup-every: 1h",
    test: "test/node/config-file.test.ts",
  },
  {
    page: "docs/docker.md#top,move-a-swarm-to-skep,go-back-to-docker",
    test: "test/docker/lab/migrate.test.ts",
  },
  { page: "docs/status.md", test: "test/cli/status.test.ts" },
  { page: "docs/up.md", test: "test/cli/up.long.test.ts" },
  { page: "docs/project.md", test: "test/docker/lab/story/chapters/daily.ts" },
  { page: "docs/sidecars.md", test: "test/docker/lab/sidecars.test.ts" },
  { page: "docs/tutorial.md", test: "test/docker/lab/tutorial.test.ts" },
  { page: "README.md", words: "swarm proxy enable", test: "test/docker/lab/tutorial.test.ts" },
  {
    page: "README.md#form-a-swarm,run-and-update-a-service,lose-the-leader",
    test: "test/docker/lab/readme.test.ts",
  },
  { page: "docs/hosts.md", test: "test/docker/lab/add-nodes.test.ts" },
  ...["node reboot --all", "etcd"].map((words) => ({
    page: "docs/hosts.md",
    words,
    test: "test/docker/lab/reboot.test.ts",
  })),
  { page: "docs/volume-backups.md", test: "test/docker/lab/volume-backups.test.ts" },
  { page: "docs/off-site.md", test: "test/docker/lab/off-site.test.ts" },
  { page: "docs/notifications.md", test: "test/system/notifications.long.test.ts" },
  { page: "docs/teams.md", test: "test/system/teams.long.test.ts" },
  { page: "docs/ci.md", test: "test/system/access.long.test.ts" },
  { page: "docs/stacks.md", words: "docker --context", test: "test/system/access.long.test.ts" },
  ...["swarm invite", "swarm whoami", "login --renew"].map((words) => ({
    page: "docs/access.md",
    words,
    test: "test/system/access.long.test.ts",
  })),
  { page: "docs/addresses.md", test: "test/docker/lab/addresses.test.ts" },
  { page: "docs/tunnels.md", test: "test/docker/lab/tunnels.test.ts" },
  // sites.test.ts beside it runs the first two, and covers the labels.
  { page: "docs/https.md", test: "test/docker/lab/sites/floating.test.ts" },
  { page: "docs/https-in-front.md", test: "test/docker/lab/story/chapters/in-front.ts" },
  { page: "docs/own-proxy.md", test: "test/docker/lab/proxies.test.ts" },
  ...["networks", "processes", "scheduler"].map((name) => ({
    page: `docs/${name}.md`,
    words: "machine1# ",
    test: "test/docs/examples/manual.long.test.ts",
  })),
  ...[
    "services",
    "jobs",
    "secrets",
    "volumes",
    "moving-data",
    "images",
    "probes",
    "planned-stops",
    "quotas",
    "api",
  ].map((name) => ({
    page: `docs/${name}.md`,
    test: "test/docs/examples/manual.long.test.ts",
  })),
];

/** Commands for working on Skep itself. The accounting checks that each one names a script of package.json. */
export const DEVELOPER_COMMANDS: readonly Blocks[] = [
  { page: "README.md", words: "npm start" },
  { page: "CONTRIBUTING.md" },
  { page: "docs/testing.md" },
  { page: "docs/benchmarks.md" },
  { page: "bench/README.md" },
  { page: "test/README.md" },
  { page: "test/sim/README.md" },
];

/** Drawings. */
export const DIAGRAMS: readonly Blocks[] = [
  { page: "manager/orchestrator/README.md" },
  { page: "manager/health/README.md" },
  { page: "docs/architecture.md", words: "─▶ store.apply ─▶" },
  { page: "docs/architecture.md", words: "▶ left behind" },
  { page: "worker/network/README.md", words: "─ docker_gwbridge ─" },
  { page: "cli/README.md", words: "─▶ program.ts" },
  { page: "api/README.md", words: "─▶ listener ─▶" },
  { page: "manager/README.md", words: "─▶ store.update ─▶" },
  { page: "raft/README.md", words: "─▶ RaftHost ─" },
  { page: "manager/dispatcher/README.md", words: "stateDiagram" },
  { page: "raft/core/README.md", words: "─▶ RaftCore ─▶" },
  { page: "worker/README.md", words: "─▶ session ─▶" },
];
