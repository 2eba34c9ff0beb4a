<?xml version="1.0" encoding="utf-8"?>
<service>
  <short>Huddle</short>
  <description>Discovery and data ports of the Huddle session mesh</description>
  <port protocol="udp" port="18517-18525"/>
</service>
