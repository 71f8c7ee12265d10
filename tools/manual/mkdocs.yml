site_name: Skep
docs_dir: !ENV SKEP_PAGES
theme:
  name: material
  font: false
  features: [navigation.tabs, navigation.sections, content.code.copy]
markdown_extensions:
  - pymdownx.superfences
  # The same anchors as on GitHub.
  - toc:
      permalink: true
      slugify: !!python/object/apply:pymdownx.slugs.slugify { kwds: { case: lower } }
validation:
  omitted_files: warn
  anchors: warn
not_in_nav: |
  README.md
  /docs/decisions/
  /test/
nav:
  - README.md
  - Get started:
      - docs/install.md
      - docs/tutorial.md
      - docs/production.md
      - docs/comparison.md
      - docs/migrating.md
  - Guides:
      - Applications:
          - docs/up.md
          - docs/project.md
          - docs/services.md
          - docs/stacks.md
          - docs/jobs.md
          - docs/sidecars.md
          - docs/probes.md
          - docs/images.md
          - docs/secrets.md
          - docs/processes.md
          - docs/recipes.md
      - Data:
          - docs/volumes.md
          - docs/volume-backups.md
          - docs/off-site.md
          - docs/moving-data.md
          - docs/backup.md
      - Networking:
          - docs/networks.md
          - docs/https.md
          - docs/https-in-front.md
          - docs/own-proxy.md
          - docs/tunnels.md
          - docs/addresses.md
      - Updates and placement:
          - docs/planned-stops.md
          - docs/releases.md
          - docs/scaling.md
          - docs/scheduler.md
          - docs/ci.md
      - Operations:
          - docs/operations.md
          - docs/hosts.md
          - docs/monitoring.md
          - docs/log-store.md
          - docs/notifications.md
          - docs/dashboard.md
          - docs/troubleshooting.md
      - Access and security:
          - docs/access.md
          - docs/teams.md
          - docs/quotas.md
          - docs/dashboard-login.md
          - docs/join-tokens.md
          - docs/autolock.md
          - docs/ca-rotation.md
  - Reference:
      - docs/cli.md
      - docs/cli-reference.md
      - docs/swarmd.md
      - docs/api.md
      - docs/api-reference.md
      - docs/client.md
      - docs/docker-parity.md
      - docs/application-reference.md
      - docs/data-reference.md
      - docs/network-reference.md
      - docs/operations-reference.md
      - docs/dashboard-reference.md
      - docs/failures.md
      - docs/conditions.md
      - docs/mixed-versions.md
      - docs/sizing.md
      - docs/security.md
      - docs/benchmarks.md
      - docs/glossary.md
      - CHANGELOG.md
      - SECURITY.md
  - Internals:
      - docs/architecture.md
      - docs/decisions/README.md
      - docs/testing.md
      - docs/workarounds.md
      - CONTRIBUTING.md
      - docs/releasing.md
