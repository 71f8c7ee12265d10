/** The code blocks that the tests in examples/ do not run, and why. */

/** Blocks of a page: the only one that contains `words`, or else all. */
export interface Blocks {
  readonly page: string;
  readonly words?: string;
}

/** The sections that test/docker/lab/operations.test.ts follows on one swarm, in this order. */
export const OPERATIONS: readonly string[] = [
  "docs/cluster.md#top",
  "docs/cluster.md#run-a-service",
  "docs/cluster.md#save-the-state-before-a-repair",
  "docs/machines.md#upgrade-by-hand",
  "docs/machines.md#reboot-by-hand",
  "docs/machines.md#patch-by-hand",
  "docs/cluster.md#replace-a-lost-manager",
  "docs/cluster.md#recover-from-the-loss-of-most-managers",
  "docs/troubleshooting.md#a-certificate-has-expired",
  "docs/troubleshooting.md#a-disk-is-full",
  "docs/machines.md#change-a-workers-address",
  "docs/cluster.md#recover-from-the-loss-of-all-managers",
];

/** Examples that another test reads from the page and runs. */
export const RUN_ELSEWHERE: readonly (Blocks & { readonly test: string })[] = [
  { page: "README.md", words: "/tmp/skep-tour", test: "test/system/quick-tour.long.test.ts" },
  ...OPERATIONS.map((page) => ({ page, test: "test/docker/lab/operations.test.ts" })),
  { page: "docs/access.md", words: "oidc set", test: "test/dashboard/login.long.test.ts" },
  {
    page: "docs/install.md#install-the-deb,install-the-rpm,install-the-targz,install-with-npm,build-the-packages",
    test: "test/package/server.test.ts",
  },
  { page: "docs/install.md", words: "git+", test: "test/package/npm-release.test.ts" },
  {
    page: "docs/configuration.md",
    words: "backup-every: 1h",
    test: "test/node/config-file.test.ts",
  },
  {
    page: "docs/docker.md#top,move-a-swarm-to-skep,go-back-to-docker",
    test: "test/docker/lab/migrate.test.ts",
  },
  { page: "docs/monitoring.md#top,check-one-project", test: "test/cli/status.test.ts" },
  { page: "docs/deploying.md#top", test: "test/cli/up.long.test.ts" },
  {
    page: "docs/deploying.md#run-daily-commands,run-staging-beside-production,upgrade-postgresql-to-a-new-major-version",
    test: "test/docker/lab/story/chapters/daily.ts",
  },
  {
    page: "docs/services.md#add-sidecars-init-steps-and-hooks",
    test: "test/docker/lab/sidecars.test.ts",
  },
  { page: "docs/tutorial.md", test: "test/docker/lab/tutorial.test.ts" },
  { page: "README.md", words: "swarm proxy enable", test: "test/docker/lab/tutorial.test.ts" },
  {
    page: "README.md#form-a-swarm,run-and-update-a-service,lose-the-leader",
    test: "test/docker/lab/readme.test.ts",
  },
  {
    page: "docs/machines.md#top,add-a-machine,upgrade-skep,log-in-over-ssh,retire-a-machine",
    test: "test/docker/lab/add-nodes.test.ts",
  },
  ...["node reboot --all", "etcd"].map((words) => ({
    page: "docs/machines.md",
    words,
    test: "test/docker/lab/reboot.test.ts",
  })),
  {
    page: "docs/backups.md#top,choose-how-volumes-are-backed-up,restore-a-service-or-project,recover-the-volumes-of-a-lost-node,test-the-backups,save-one-volume-to-a-file",
    test: "test/docker/lab/volume-backups.test.ts",
  },
  {
    page: "docs/backups.md#keep-copies-off-site,rebuild-the-swarm-after-losing-all-machines",
    test: "test/docker/lab/off-site.test.ts",
  },
  {
    page: "docs/monitoring.md#get-notified-in-a-chat",
    test: "test/system/notifications.long.test.ts",
  },
  { page: "docs/access.md#set-up-teams", test: "test/system/teams.long.test.ts" },
  {
    page: "docs/ci.md#top,deploy-from-a-ci-job,follow-a-git-branch",
    test: "test/system/access.long.test.ts",
  },
  ...["swarm invite", "swarm whoami", "login --renew"].map((words) => ({
    page: "docs/access.md",
    words,
    test: "test/system/access.long.test.ts",
  })),
  {
    page: "docs/machines.md#change-the-managers-addresses",
    test: "test/docker/lab/addresses.test.ts",
  },
  { page: "docs/networks.md#connect-nodes-behind-nat", test: "test/docker/lab/tunnels.test.ts" },
  // sites.test.ts beside it runs the first two, and covers the labels.
  {
    page: "docs/https.md#top,serve-several-domains-or-paths,set-a-password-and-other-options,update-without-losing-requests,give-all-nodes-one-address",
    test: "test/docker/lab/sites/floating.test.ts",
  },
  {
    page: "docs/https.md#run-behind-a-cdn-or-load-balancer,run-beside-another-web-server",
    test: "test/docker/lab/story/chapters/in-front.ts",
  },
  { page: "docs/https.md#run-a-proxy-of-your-own", test: "test/docker/lab/proxies.test.ts" },
  {
    page: "docs/services.md#run-programs-without-containers",
    words: "machine1# ",
    test: "test/docs/examples/manual.long.test.ts",
  },
  ...[
    "cluster.md#check-the-swarm",
    "install.md#prepare-for-production",
    "data.md",
    "services.md#top,update-and-roll-back,check-health,use-secrets-and-configs,run-jobs",
    "ci.md#run-images-without-a-registry",
    "scheduling.md#top,choose-the-nodes,keep-a-service-available",
    "networks.md#top",
    "access.md#set-quotas",
    "dashboard.md#let-colleagues-log-in",
    "api.md#top",
  ].map((page) => ({ page: `docs/${page}`, test: "test/docs/examples/manual.long.test.ts" })),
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
  { page: "model/data/README.md", words: "▶ left behind" },
  { page: "worker/network/README.md", words: "─ docker_gwbridge ─" },
  { page: "cli/README.md", words: "─▶ program.ts" },
  { page: "api/README.md", words: "─▶ listener ─▶" },
  { page: "manager/README.md", words: "─▶ store.update ─▶" },
  { page: "raft/README.md", words: "─▶ RaftHost ─" },
  { page: "manager/dispatcher/README.md", words: "stateDiagram" },
  { page: "raft/core/README.md", words: "─▶ RaftCore ─▶" },
  { page: "worker/README.md", words: "─▶ session ─▶" },
];
