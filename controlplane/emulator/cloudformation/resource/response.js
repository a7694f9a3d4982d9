// The module "cfn-response" of inline functions: it answers CloudFormation.
exports.SUCCESS = 'SUCCESS';
exports.FAILED = 'FAILED';
exports.send = (event, context, status, data, physicalId, noEcho) => {
  const body = JSON.stringify({
    Status: status, Reason: `See the log stream ${context.logStreamName}`, PhysicalResourceId: physicalId || event.PhysicalResourceId || context.logStreamName,
    StackId: event.StackId, RequestId: event.RequestId, LogicalResourceId: event.LogicalResourceId, NoEcho: Boolean(noEcho), Data: data,
  });
  return fetch(event.ResponseURL, {method: 'PUT', body, headers: {'content-type': ''}}).then(() => context.done(), error => context.done(error));
};
