// Package execution derives from a View the conditions under which a Lambda function runs: whether Lambda
// can use its role, whether it is within Lambda's quotas, and whether it can leave its VPC.
//
// The package is pure.
package execution
