# Containers of Windows: drives in paths, pipes, isolation, and credentials.
services:
  iis:
    image: mcr.microsoft.com/windows/servercore/iis
    isolation: process
    credential_spec: { file: my-credential-spec.json }
    volumes:
      - 'C:\site:C:\inetpub\wwwroot'
      - { type: npipe, source: '\\.\pipe\docker_engine', target: '\\.\pipe\docker_engine' }
    deploy: { placement: { constraints: [node.platform.os == windows] } }
  domain:
    image: mcr.microsoft.com/windows/servercore/iis
    credential_spec: { config: gmsa }
configs: { gmsa: { file: files/prometheus.yml } }
