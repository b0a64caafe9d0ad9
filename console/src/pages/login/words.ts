import { defineWords } from '../../words/index.ts';

export const useWords = defineWords(
  {
    title: 'Log in',
    description: 'Monitor and repair your transactions.',
    token: 'Token',
    tokenHint: 'An admin can create one on the Access page, or with "assent token create".',
    needsToken: 'Enter a token first.',
    notToken: 'A token has only Latin letters, digits and punctuation.',
    oidc: 'Continue with single sign-on',
    local: 'Continue as local admin',
    or: 'or',
    busy: 'Logging in…',
    refused: 'The login was rejected.',
    providerRefused: 'The identity provider rejected the login.',
  },
  {
    title: '登录',
    description: '查看事务的运行情况，并及时修复问题。',
    token: '令牌',
    tokenHint: '管理员可在“访问控制”页面或通过 assent token create 创建令牌。',
    needsToken: '请先输入令牌。',
    notToken: '令牌只包含英文字母、数字和标点。',
    oidc: '使用单点登录',
    local: '以本机管理员身份继续',
    or: '或',
    busy: '正在登录。',
    refused: '登录被拒绝。',
    providerRefused: '身份提供方拒绝了此次登录。',
  },
);
