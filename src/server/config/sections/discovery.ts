// The settings of service discovery. The first three take the values of dtm's keys under
// `MicroService`; ../discovery.ts reads them.

import { secret, text } from '../values.ts';

export const DISCOVERY_SECTIONS = {
  discovery: {
    driver: text(
      'default',
      'The framework whose clients look for this node in a [registry](reference/registries.md): `dtm-driver-gozero`, `-kratos`, `-ego`, `-sponge` or `-springcloud`. With any other value, `discovery.target` has no effect.',
    ),
    target: secret(
      text(
        '',
        'The registry and the name under which this node registers, such as `etcd://etcd1:2379,etcd2:2379/dtmservice`, `consul://127.0.0.1:8500/dtmservice` or `nacos://nacos:8848/dtmservice`. Its query holds the credentials and the files for TLS. Without a name, the node only looks up services. JSON for Spring Cloud.',
      ),
    ),
    endpoint: text(
      '',
      'The address that this node registers, as `host:port`. If empty, that is its host in `listen.advertisedAddress` or `cluster.peers`, with `listen.grpcPort`, or `listen.httpPort` for Spring Cloud.',
    ),
    consulToken: secret(
      text(
        '',
        'The ACL token for the Consul of `discovery.target`. Defaults to `CONSUL_HTTP_TOKEN`.',
      ),
    ),
    consulTokenFile: text(
      '',
      'A file with that token, if none is set. It is read for each request, so the token can be rotated. Defaults to `CONSUL_HTTP_TOKEN_FILE`.',
    ),
    kubernetesApi: text(
      '',
      'The API server in which `k8s://` URLs are looked up, as `host:port`. Defaults to `KUBERNETES_SERVICE_HOST` and `KUBERNETES_SERVICE_PORT`.',
    ),
    kubernetesAccountDir: text(
      '/var/run/secrets/kubernetes.io/serviceaccount',
      'The directory with `token` and `ca.crt` for that API server.',
    ),
    daprHttp: text(
      '',
      'The HTTP API of the Dapr sidecar, as `host:port`, which `DAPR_ENV` in a URL means. Defaults to 127.0.0.1 with `DAPR_HTTP_PORT`.',
    ),
    daprGrpc: text('', 'Its gRPC API. Defaults to 127.0.0.1 with `DAPR_GRPC_PORT`.'),
  },
} as const;
