// Labels for the API's enum values. A value that only a newer node knows is shown as it is.

import { defineWords } from './language.ts';

type Pairs = Readonly<Record<string, readonly [english: string, chinese: string]>>;

const STATUSES: Pairs = {
  prepared: ['Prepared', '已准备'],
  submitted: ['Submitted', '已提交'],
  aborting: ['Aborting', '回滚中'],
  succeed: ['Succeeded', '已成功'],
  failed: ['Failed', '已失败'],
  stuck: ['Stuck', '受阻'],
  forced: ['Force-stopped', '已强制终止'],
  parked: ['Parked', '已搁置'],
  quarantine: ['Quarantine', '隔离中'],
  paused: ['Paused', '已暂停'],
  circuit_open: ['Circuit open', '已熔断'],
  down: ['Down', '无法连接'],
  failing: ['Failing', '持续出错'],
  degraded: ['Degraded', '已降级'],
  throttled: ['Throttled', '限流中'],
  releasing: ['Releasing', '积压释放中'],
  healthy: ['Healthy', '健康'],
  no_worker: ['No worker', '无工作进程'],
  idle: ['Idle', '空闲'],
  unknown: ['Unknown', '未知'],
  well: ['Healthy', '正常'],
  unavailable: ['Unavailable', '不可用'],
  behind: ['Behind', '落后'],
  recovering: ['Recovering', '恢复中'],
  unreachable: ['Unreachable', '不可达'],
  leader: ['Leader', '主节点'],
  voter: ['Voter', '投票节点'],
  learner: ['Learner', '学习节点'],
  running: ['Running', '运行中'],
  sleeping: ['Sleeping', '休眠中'],
  waiting: ['Waiting', '等待中'],
  cancelled: ['Cancelled', '已取消'],
  continued: ['Continued', '已续跑'],
  done: ['Done', '已完成'],
  stopped: ['Stopped', '已停止'],
  open: ['Open', '告警中'],
  ended: ['Resolved', '已结束'],
  pending: ['Pending', '待发送'],
  delivered: ['Delivered', '已送达'],
  noWebHook: ['No webhook', '未配置 Webhook'],
  success: ['Success', '成功'],
  failure: ['Failure', '失败'],
  ongoing: ['Ongoing', '处理中'],
  denied: ['Denied', '已拒绝'],
  begun: ['Started', '已开始'],
  passed: ['Passed', '已通过'],
  audited: ['Audited', '仅记录'],
};

const ERROR_KINDS: Pairs = {
  timeout: ['Timeout', '响应超时'],
  connect_timeout: ['Connect timeout', '连接超时'],
  connection_refused: ['Connection refused', '连接被拒绝'],
  connection_lost: ['Connection lost', '连接中断'],
  dns: ['DNS lookup failed', '域名解析失败'],
  unreachable: ['Unreachable', '网络不可达'],
  tls: ['TLS failed', 'TLS 握手失败'],
  egress_denied: ['Egress denied', '出站规则禁止'],
  no_access_token: ['No access token', '未获得访问令牌'],
  exception: ['Exception in the program', '程序抛出异常'],
  crashes_worker: ['Crashes its worker', '导致工作进程崩溃'],
  nondeterminism: ['Code does not match the record', '代码与记录不一致'],
  outcome_unknown: ['Outcome unknown', '结果未知'],
  payment_overdue: ['Payment overdue', '支付超期未决'],
  refund_rejected: ['Refund rejected', '退款被拒绝'],
  no_receipt: ['Success without a receipt', '成功响应缺少回执'],
  lease_lost: ['Worker crashed or blocked', '工作进程崩溃或阻塞'],
  bad_answer: ['Invalid response', '响应无效'],
  invalid_call: ['Invalid call', '调用无效'],
  ongoing: ['Still ongoing', '仍在处理'],
  refused: ['Refused', '服务拒绝执行'],
  not_called: ['Not called', '尚未调用'],
  parked: ['Parked', '已搁置'],
  other: ['Other error', '其他错误'],
};

const ADVICE: readonly (readonly [english: string, chinese: string, kinds: RegExp])[] = [
  [
    'Connections are failing. Check that the service is running, and that the nodes can reach it.',
    '无法建立连接。请确认服务正在运行，且节点能够访问它。',
    /^(connect_timeout|connection_refused|unreachable|dns)$/,
  ],
  [
    'The service does not respond in time. Check its load and its logs.',
    '服务未能完成响应。请检查其负载和日志。',
    /^(timeout|connection_lost)$/,
  ],
  [
    'The call is not retried. Ask the service what happened, and record the outcome of the step.',
    '该调用不会重试。请向服务确认实际结果，并记录该步骤的结果。',
    /^(outcome_unknown|refund_rejected|payment_overdue)$/,
  ],
  [
    'Let the gateway forward the header Assent-Barrier, and retry. For a service without an SDK, record the outcome, and list the service in withoutReceipts.',
    '请让网关转发 Assent-Barrier 响应头，然后重试。如果服务未使用 SDK，请记录该步骤的结果，并将该服务列入 withoutReceipts。',
    /^no_receipt$/,
  ],
  [
    'Check the certificate of the service, and the CAs that the nodes trust.',
    '请检查服务的证书，以及节点信任的证书颁发机构。',
    /^tls$/,
  ],
  [
    'The egress policy denies this call. Allow the address, or fix the URL.',
    '出站设置禁止此调用。请放行该地址，或更正 URL。',
    /^egress_denied$/,
  ],
  [
    'The request is rejected. Check its URL, headers and payload.',
    '该调用不被接受。请检查其 URL、请求头和载荷。',
    /^(invalid_call|http_(3..|40[0-6]|41.|422)|grpc_(unimplemented|invalid_argument))$/,
  ],
  [
    'The service responds with an error. Fix it, and then retry.',
    '服务有响应，但未返回成功。请先修复服务，然后重试。',
    /^(http_|grpc_|bad_answer)/,
  ],
  [
    'The service reports that it is still working. The call will be retried.',
    '服务表示尚未处理完毕，稍后会再次询问。',
    /^ongoing$/,
  ],
  [
    'The service rejects a call that must succeed. Fix it, or resolve the branch manually.',
    '服务拒绝了必须成功的调用。请修复服务，或手动处理该分支。',
    /^refused$/,
  ],
  [
    'The calls are paused, throttled or queued. Check the target.',
    '调用被暂缓或正在排队。请查看目标服务。',
    /^not_called$/,
  ],
  [
    'The workflow’s code throws. Deploy a fix and retry, or record the result of the step.',
    '工作流的代码抛出异常。请部署修复后重试，或记录该步骤的结果。',
    /^exception$/,
  ],
  [
    'No more attempts are made until an operator retries.',
    '在运维人员重试之前，不会再自动尝试。',
    /^parked$/,
  ],
  [
    'Open a transaction to see the results of its attempts.',
    '请打开一个事务，查看各次尝试的详情。',
    /^/,
  ],
];

function terms(column: 0 | 1) {
  return {
    status: (word: string): string => STATUSES[word]?.[column] ?? word,
    errorKind: (kind: string): string => {
      if (kind.startsWith('http_')) return `HTTP ${kind.slice(5)}`;
      if (kind.startsWith('grpc_')) return `gRPC ${kind.slice(5).toUpperCase()}`;
      return ERROR_KINDS[kind]?.[column] ?? kind;
    },
    advice: (kind: string): string =>
      ADVICE.find(([, , kinds]) => kinds.test(kind))?.[column] ?? '',
  };
}

export const useTerms = defineWords(terms(0), terms(1));
