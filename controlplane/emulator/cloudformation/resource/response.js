// The module cfn-response of inline functions sends a custom resource's response to CloudFormation.
exports.SUCCESS = 'SUCCESS';
exports.FAILED = 'FAILED';
exports.send = (event, context, responseStatus, responseData, physicalResourceId, noEcho) => {
  const body = JSON.stringify({
    Status: responseStatus,
    Reason: `See the details in CloudWatch Log Stream: ${context.logStreamName}`,
    PhysicalResourceId: physicalResourceId || context.logStreamName,
    StackId: event.StackId,
    RequestId: event.RequestId,
    LogicalResourceId: event.LogicalResourceId,
    NoEcho: Boolean(noEcho),
    Data: responseData,
  });
  return fetch(event.ResponseURL, { method: 'PUT', body, headers: { 'content-type': '' } })
    .then((response) => console.log('Status code:', response.status), (error) => console.log('The response was not sent:', error))
    // Node.js 24 and later have no context.done.
    .then(() => context.done?.());
};
