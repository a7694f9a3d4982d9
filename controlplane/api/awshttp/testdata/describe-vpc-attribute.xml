<?xml version="1.0" encoding="UTF-8"?>
<DescribeVpcAttributeResponse xmlns="http://ec2.amazonaws.com/doc/2016-11-15/">
  <requestId>REQUEST</requestId>
  <vpcId>vpc-1</vpcId>
  <enableDnsSupport>
    <value>false</value>
  </enableDnsSupport>
</DescribeVpcAttributeResponse>
