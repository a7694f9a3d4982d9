<?xml version="1.0" encoding="UTF-8"?>
<DeleteVpcResponse xmlns="http://ec2.amazonaws.com/doc/2016-11-15/">
  <requestId>REQUEST</requestId>
  <return>true</return>
</DeleteVpcResponse>
